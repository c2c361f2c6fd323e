//! The versions of one key, as docs/internals/metadata.md has them: `current` is its row in `objects`, `older` are its rows in
//! `object_versions`. Each commit is compared with `truth`, one plain list that S3's definition changes in one step.
use crate::model::{Class, Step};
use crate::World;

const MOST: usize = 6;
const UNVERSIONED: u8 = 0; const ENABLED: u8 = 1; const SUSPENDED: u8 = 2;

/// true = the rule is kept.
#[derive(Clone, Copy)]
pub struct Rules {
    pub key_lock: bool,        // writers of a key take turns, and look at its versions after they have its lock
    pub mode_on_row: bool,     // the commit asks the locked row of the bucket whether it has versions, not a cache
    pub reference_moves: bool, // a version that becomes noncurrent keeps its reference
    pub null_anywhere: bool,   // a new null version replaces the old one wherever it stands
    pub promote: bool,         // when the newest version goes, the one before is current again
    pub markers_stay: bool,    // ... unless that is a delete marker
    pub lock_on_row: bool,     // the statement that removes a version asks the locked row for its locks
    pub lock_needs_versions: bool, // versioning of a bucket with Object Lock is never suspended
}
const KEPT: Rules = Rules {
    key_lock: true, mode_on_row: true, reference_moves: true, null_anywhere: true, promote: true, markers_stay: true, lock_on_row: true, lock_needs_versions: true,
};

/// `id` 0: none. An object's id is also that of its blob.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Default)]
struct Version { id: u8, null: bool, marker: bool, held: bool }
/// Newest first.
type List = [Version; MOST];

#[derive(Clone, Copy, PartialEq, Eq, Hash, Default)]
struct Rows { current: Version, older: List }

#[derive(Clone, Copy, PartialEq, Eq, Hash, Default)]
enum Change { #[default] Put, Delete, Remove(u8), Hold(u8) }

/// 0 idle, 1 has seen the bucket and the version as they were when the request came, 2 has its locks and looked at the rows
#[derive(Clone, Copy, PartialEq, Eq, Hash, Default)]
struct Writer { ph: u8, change: Change, mode: u8, held: bool, rows: Rows }

#[derive(Clone, Copy, PartialEq, Eq, Hash, Default)]
pub struct State { rows: Rows, refs: u16, mode: u8, truth: List, writers: [Writer; 2], next_id: u8, changes: u8 }

pub struct Case { pub name: &'static str, pub rules: Rules, pub breaks: bool }

fn push(list: &mut List, v: Version) { list.copy_within(0..MOST - 1, 1); list[0] = v; }
fn take(list: &mut List, found: impl Fn(&Version) -> bool) -> Version {
    let Some(at) = list.iter().position(|v| v.id != 0 && found(v)) else { return Version::default() };
    let taken = list[at];
    list.copy_within(at + 1.., at); list[MOST - 1] = Version::default();
    taken
}
fn drop_ref(refs: &mut u16, v: Version) { if v.id != 0 && !v.marker { *refs &= !(1 << v.id); } }

/// S3's definition. Answers what must not happen.
fn define(list: &mut List, mode: u8, change: Change, id: u8) -> Option<&'static str> {
    let mut gone = Version::default();
    match change {
        Change::Put | Change::Delete => {
            if mode != ENABLED { gone = take(list, |v| v.null); }
            let marker = change == Change::Delete;
            if !marker || mode != UNVERSIONED { push(list, Version { id, null: mode != ENABLED, marker, held: false }); }
        }
        Change::Remove(which) => if list.iter().any(|v| v.id == which && !v.held) { take(list, |v| v.id == which); },
        Change::Hold(which) => for v in list.iter_mut() { if v.id == which { v.held = true; } },
    }
    if gone.held { Some("V3 a locked version was replaced") } else { None }
}

/// The same in two tables, from what the writer has seen.
fn write(r: &Rules, w: &Writer, mode: u8, id: u8, refs: &mut u16) -> Rows {
    let Rows { mut current, mut older } = w.rows;
    match w.change {
        Change::Put | Change::Delete => {
            let marker = w.change == Change::Delete;
            if current.id != 0 {
                let kept = mode == ENABLED || (mode == SUSPENDED && !current.null);
                if kept { push(&mut older, current); }
                if !kept || !r.reference_moves { drop_ref(refs, current); }
            }
            if mode == SUSPENDED && r.null_anywhere { let old = take(&mut older, |v| v.null); drop_ref(refs, old); }
            let new = Version { id, null: mode != ENABLED, marker, held: false };
            current = if marker { Version::default() } else { *refs |= 1 << id; new };
            if marker && mode != UNVERSIONED { push(&mut older, new); }
        }
        Change::Remove(which) => {
            let held = |v: &Version| if r.lock_on_row { v.held } else { w.held };
            if current.id == which && !held(&current) { drop_ref(refs, current); current = Version::default(); }
            else { let old = take(&mut older, |v| v.id == which && !held(v)); drop_ref(refs, old); }
            let next = if r.markers_stay { older[0] } else { *older.iter().find(|v| !v.marker).unwrap_or(&older[0]) };
            if r.promote && current.id == 0 && next.id != 0 && !next.marker { current = take(&mut older, |v| v.id == next.id); }
        }
        Change::Hold(which) => for v in older.iter_mut().chain([&mut current]) { if v.id == which { v.held = true; } },
    }
    Rows { current, older }
}

impl World for Case {
    type State = State;

    /// One object, written before the bucket had versions.
    fn first(&self) -> State {
        let old = Version { id: 1, null: true, ..Version::default() };
        let mut s = State { refs: 1 << 1, next_id: 2, changes: 4, ..State::default() };
        s.rows.current = old; s.truth[0] = old;
        s
    }

    fn next(&self, s: &State, out: &mut Vec<Step<State>>) {
        let r = &self.rules;
        let mut step = |label, a, class, bad, t| out.push(Step { label, a, class, bad, s: t });
        let busy = s.writers.iter().any(|w| w.ph == 2);
        // The bucket's row: commits hold its shared lock, a change of versioning takes the exclusive one.
        let held = s.truth.iter().any(|v| v.held);
        if !busy && s.mode != ENABLED { step("versioning is enabled", [0; 4], Class::Client, None, State { mode: ENABLED, ..*s }); }
        if !busy && s.mode == ENABLED && !(held && r.lock_needs_versions) { step("versioning is suspended", [0; 4], Class::Client, None, State { mode: SUSPENDED, ..*s }); }
        for (i, w) in s.writers.iter().enumerate() {
            let with = |to: Writer| { let mut t = *s; t.writers[i] = to; t };
            match w.ph {
                0 if s.changes > 0 => {
                    let mut ask = |label, which, change, held| {
                        let t = with(Writer { ph: 1, change, mode: s.mode, held, rows: Rows::default() });
                        step(label, [i as u8, which, 0, 0], Class::Client, None, State { changes: s.changes - 1, ..t });
                    };
                    ask("writer {0} is asked for a PUT", 0, Change::Put, false);
                    ask("writer {0} is asked for a DELETE", 0, Change::Delete, false);
                    for v in s.truth.iter().filter(|v| v.id != 0) {
                        ask("writer {0} is asked to remove version {1}", v.id, Change::Remove(v.id), v.held);
                        // Only buckets with versions have Object Lock, and only objects can be locked.
                        if s.mode == ENABLED && !v.marker { ask("writer {0} is asked to lock version {1}", v.id, Change::Hold(v.id), v.held); }
                    }
                }
                1 if !(busy && r.key_lock) && !(matches!(w.change, Change::Hold(_)) && s.mode != ENABLED) =>
                    step("writer {0} looks at the rows", [i as u8, 0, 0, 0], Class::Progress, None, with(Writer { ph: 2, rows: s.rows, ..*w })),
                2 => {
                    let mut t = with(Writer::default());
                    t.rows = write(r, w, if r.mode_on_row { s.mode } else { w.mode }, s.next_id, &mut t.refs);
                    let bad = define(&mut t.truth, s.mode, w.change, s.next_id);
                    t.next_id += 1;
                    step("writer {0} commits", [i as u8, 0, 0, 0], Class::Progress, bad, t);
                }
                _ => {}
            }
        }
    }

    fn check(&self, s: &State) -> Option<&'static str> {
        let Rows { current, older } = s.rows;
        let mut list = older;
        if current.id != 0 { push(&mut list, current); }
        if list != s.truth { return Some("V1 the rows are not the versions that S3 defines"); }
        if current.id == 0 && older[0].id != 0 && !older[0].marker { return Some("V2 the newest version is an object, and there is no current row"); }
        let objects = s.truth.iter().filter(|v| v.id != 0 && !v.marker).fold(0, |all, v| all | 1 << v.id);
        if s.refs != objects { return Some("V4 a version's blob has no reference, or a blob without a version has one"); }
        None
    }
}

pub fn cases() -> Vec<Case> {
    let without = |name, rules| Case { name, rules, breaks: true };
    vec![
        Case { name: "ok-versions", rules: KEPT, breaks: false },
        without("v-no-key-lock", Rules { key_lock: false, ..KEPT }),
        without("v-cached-versioning", Rules { mode_on_row: false, ..KEPT }),
        without("v-reference-dropped", Rules { reference_moves: false, ..KEPT }),
        without("v-two-null-versions", Rules { null_anywhere: false, ..KEPT }),
        without("v-no-promotion", Rules { promote: false, ..KEPT }),
        without("v-marker-skipped", Rules { markers_stay: false, ..KEPT }),
        without("v-lock-seen-early", Rules { lock_on_row: false, ..KEPT }),
        without("v-lock-suspended", Rules { lock_needs_versions: false, ..KEPT }),
    ]
}
