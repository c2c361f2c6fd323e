//! Exhaustive breadth-first search over each model in this folder. See README.md.
mod bucket_moves;
mod failovers;
mod mirror;
mod model;
mod scenes;
mod snapshots;
mod terms;
mod versions;
use model::{Class, Step};
use std::hash::{Hash, Hasher};
use std::time::Instant;

/// A check that has not ended after this many states is undecided, which fails the run.
const MAX_STATES: usize = 100_000_000;

pub struct Found { pub what: &'static str, pub trace: Vec<String> }
pub struct Outcome { pub states: usize, pub depth: u32, pub secs: f64, pub full: bool, pub found: Option<Found> }

/// What is searched: a first state, the steps from each, and what must hold.
pub trait World {
    type State: Copy + Hash;
    fn first(&self) -> Self::State;
    fn next(&self, s: &Self::State, out: &mut Vec<Step<Self::State>>);
    fn check(&self, s: &Self::State) -> Option<&'static str>;
    /// What must hold when no process has anything left to do.
    fn check_quiet(&self, _s: &Self::State) -> Option<&'static str> { None }
    /// Forgets what can no longer matter, so that fewer states differ.
    fn tidy(&self, _s: &mut Self::State) {}
}

/// 64-bit fingerprint of a state (as TLC does it: n states collide with a chance of n^2 / 2^65).
/// The state's bytes are collected first and mixed eight at a time, because most of its fields are single bytes.
struct Mix { bytes: [u8; 512], len: usize }
impl Hasher for Mix {
    #[inline(always)]
    fn write(&mut self, bytes: &[u8]) { self.bytes[self.len..self.len + bytes.len()].copy_from_slice(bytes); self.len += bytes.len(); }
    /// Only lengths of arrays and tags of enums come here.
    #[inline(always)]
    fn write_usize(&mut self, x: usize) { self.write(&[u8::try_from(x).expect("a small number")]) }
    fn finish(&self) -> u64 {
        self.bytes[..self.len.next_multiple_of(8)].chunks_exact(8).fold(0x1234_5678_9ABC_DEF1, |h, word| {
            let h = (h ^ u64::from_le_bytes(word.try_into().unwrap())).wrapping_mul(0x9E37_79B9_7F4A_7C15);
            let h = (h ^ (h >> 32)).wrapping_mul(0xD6E8_FEB8_6659_FD93);
            h ^ (h >> 29)
        })
    }
}
fn fingerprint<S: Hash>(s: &S) -> u64 { let mut h = Mix { bytes: [0; 512], len: 0 }; s.hash(&mut h); h.finish() }

/// Every fingerprint seen, in the order of discovery, and an open-addressing index over them.
struct Seen { prints: Vec<u64>, parent: Vec<u32>, slots: Vec<u32> }
impl Seen {
    /// true if new
    fn add(&mut self, print: u64, parent: u32) -> bool {
        if self.prints.len() * 2 >= self.slots.len() {
            let mut bigger = vec![u32::MAX; (self.slots.len() * 2).max(1 << 16)];
            let mask = bigger.len() - 1;
            for (n, &p) in self.prints.iter().enumerate() {
                let mut i = p as usize & mask;
                while bigger[i] != u32::MAX { i = (i + 1) & mask; }
                bigger[i] = n as u32;
            }
            self.slots = bigger;
        }
        let mask = self.slots.len() - 1;
        let mut i = print as usize & mask;
        while self.slots[i] != u32::MAX {
            if self.prints[self.slots[i] as usize] == print { return false; }
            i = (i + 1) & mask;
        }
        self.slots[i] = self.prints.len() as u32;
        self.prints.push(print); self.parent.push(parent);
        true
    }
    /// The labels on the way to state n, by walking it again from the start.
    fn trace<W: World>(&self, w: &W, n: usize, last: Option<String>) -> Vec<String> {
        let mut way = vec![n];
        while self.parent[way[way.len() - 1]] != u32::MAX { way.push(self.parent[way[way.len() - 1]] as usize); }
        let (mut s, mut lines, mut out) = (w.first(), Vec::new(), Vec::new());
        for &step in way.iter().rev().skip(1) {
            out.clear(); w.next(&s, &mut out);
            for x in &mut out { w.tidy(&mut x.s); }
            let x = out.iter().find(|x| fingerprint(&x.s) == self.prints[step]).unwrap();
            lines.push(label(x)); s = x.s;
        }
        lines.extend(last);
        lines
    }
}

fn label<S>(st: &Step<S>) -> String {
    let mut t = st.label.to_string();
    for (i, v) in st.a.iter().enumerate() { t = t.replace(&format!("{{{i}}}"), &v.to_string()); }
    t
}

pub fn explore<W: World>(w: &W, limit: usize) -> Outcome {
    let t0 = Instant::now();
    let mut seen = Seen { prints: Vec::new(), parent: Vec::new(), slots: Vec::new() };
    let mut level = vec![w.first()];
    seen.add(fingerprint(&level[0]), u32::MAX);
    let (mut first, mut depth) = (0usize, 0u32); // number of the level's first state
    let mut out = Vec::new();
    let done = |seen: &Seen, depth, full, found| Outcome { states: seen.prints.len(), depth, secs: t0.elapsed().as_secs_f64(), full, found };
    while !level.is_empty() {
        let (mut next, next_first) = (Vec::new(), seen.prints.len());
        for (j, s) in level.iter().enumerate() {
            let n = first + j;
            out.clear(); w.next(s, &mut out);
            if !out.iter().any(|x| x.class == Class::Progress) {
                if let Some(what) = w.check_quiet(s) {
                    let trace = seen.trace(w, n, None);
                    return done(&seen, depth, true, Some(Found { what, trace }));
                }
            }
            for st in &mut out {
                if let Some(what) = st.bad.or_else(|| w.check(&st.s)) {
                    let trace = seen.trace(w, n, Some(label(st)));
                    return done(&seen, depth + 1, true, Some(Found { what, trace }));
                }
                w.tidy(&mut st.s);
                if seen.add(fingerprint(&st.s), n as u32) { next.push(st.s); }
            }
            if seen.prints.len() > limit { return done(&seen, depth, false, None); }
        }
        level = next; first = next_first; depth += 1;
    }
    done(&seen, depth - 1, true, None)
}

fn main() {
    let mut args: Vec<String> = std::env::args().skip(1).collect();
    let quick = args.iter().any(|a| a == "--quick");
    args.retain(|a| a != "--quick");
    let limit: usize = std::env::var("LIMIT").ok().and_then(|v| v.parse().ok()).unwrap_or(MAX_STATES);
    let want = |n: &str| args.is_empty() || args.iter().any(|a| n.starts_with(a.as_str()));
    let (mut right, mut wrong, mut undecided) = (0, 0, 0);
    let mut report = |name: &str, breaks: bool, o: Outcome| {
        let verdict = match &o.found { None if o.full => "holds", None => "stopped", Some(_) => "VIOLATED" };
        let said = if !o.full { undecided += 1; "UNDECIDED" }
            else if o.found.is_some() == breaks { right += 1; "as expected" }
            else { wrong += 1; "NOT AS EXPECTED" };
        println!("{:<34} {:<9} {:>10} states  depth {:>3} {:>7.1} s  {said}", name, verdict, o.states, o.depth, o.secs);
        if let Some(f) = o.found {
            println!("    {}", f.what);
            if !(quick && breaks) && std::env::var("QUIET").is_err() { for (i, l) in f.trace.iter().enumerate() { println!("    {:>3}. {l}", i + 1); } }
        }
    };
    for case in scenes::cases(quick) { if want(case.name) { report(case.name, case.breaks, explore(&case, limit)); } }
    for case in versions::cases() { if want(case.name) { report(case.name, case.breaks, explore(&case, limit)); } }
    for case in mirror::cases(quick) { if want(case.name) { report(case.name, case.breaks, explore(&case, limit)); } }
    for case in terms::cases(quick) { if want(case.name) { report(case.name, case.breaks, explore(&case, limit)); } }
    for case in bucket_moves::cases(quick) { if want(case.name) { report(case.name, case.breaks, explore(&case, limit)); } }
    for case in snapshots::cases(quick) { if want(case.name) { report(case.name, case.breaks, explore(&case, limit)); } }
    for case in failovers::cases(quick) { if want(case.name) { report(case.name, case.breaks, explore(&case, limit)); } }
    println!("{right} as expected, {wrong} not as expected, {undecided} undecided");
    if wrong + undecided > 0 || right == 0 { std::process::exit(1); }
}
