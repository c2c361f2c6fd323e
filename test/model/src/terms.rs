//! A primary whose roster changes, while two candidates try to take over with the terms 1 and 2 (rules `one-term` and
//! `primary-lease`). The Raft group appears only as the fact that the terms differ. Nobody dies: a dead host is one that
//! takes no more steps.
use crate::World;
use crate::model::{Class, Step};

/// true = the rule is kept.
#[derive(Clone, Copy)]
pub struct Rules {
    /// A fenced host confirms no commit of an earlier term.
    no_confirming: bool,
    /// A fenced host grants no lease to an earlier term.
    no_granting: bool,
    /// A candidate needs more than half of the members.
    majority: bool,
    /// It needs most of the previous members, too.
    previous: bool,
    /// A host that knows a later place refuses the fence.
    outdated: bool,
    /// A lease needs half of the members.
    half: bool,
    /// It needs half of each set.
    each_set: bool,
    /// The new primary opens only when the earlier leases are over.
    wait: bool,
}
const KEPT: Rules = Rules { no_confirming: true, no_granting: true, majority: true, previous: true, outdated: true, half: true, each_set: true, wait: true };

const HOSTS: usize = 4;
const OLD: u8 = 0b0111;

/// Sets of hosts are bit masks. `previous` is 0 while no change is under way.
#[derive(Clone, Copy, Hash, Default)]
struct Roster { members: u8, previous: u8 }

#[derive(Clone, Copy, Hash, Default, PartialEq)]
enum Phase { #[default] Fencing, Proven, Open }

#[derive(Clone, Copy, Hash, Default)]
struct Candidate { phase: Phase, fenced: u8, end: u8, has_acknowledged: bool }

#[derive(Clone, Copy, Hash, Default)]
pub struct State {
    /// The old primary's log: its first record changes the members, and its second drops the previous ones.
    written: u8,
    committed: u8,
    held: [u8; HOSTS],
    promised: [u8; HOSTS],
    /// The term of the place that each host knows.
    place: [u8; HOSTS],
    /// By term.
    leases: [bool; 3],
    candidates: [Candidate; 2],
}

pub struct Case { pub name: &'static str, pub breaks: bool, rules: Rules, new: u8, candidates: usize }

fn count(hosts: u8) -> u8 { hosts.count_ones() as u8 }
fn each(hosts: u8) -> impl Iterator<Item = usize> { (0..HOSTS).filter(move |h| hosts >> h & 1 == 1) }
fn mask(is_in: impl Fn(usize) -> bool) -> u8 { (0..HOSTS).filter(|&h| is_in(h)).map(|h| 1 << h).sum() }

impl Case {
    fn roster(&self, position: u8) -> Roster {
        match position { 0 => Roster { members: OLD, previous: 0 }, 1 => Roster { members: self.new, previous: OLD }, _ => Roster { members: self.new, previous: 0 } }
    }

    /// The hosts that use the primary of this term.
    fn followers(&self, s: &State, term: u8, obeys_fence: bool) -> u8 {
        mask(|h| s.place[h] == term && (s.promised[h] <= term || !obeys_fence))
    }

    fn may_lease(&self, s: &State, term: u8, Roster { members, previous }: Roster) -> bool {
        let granting = self.followers(s, term, self.rules.no_granting);
        let is_enough = |set: u8| count(granting & set) >= if self.rules.half { count(set).div_ceil(2) } else { 1 };
        if previous == 0 { is_enough(members) } else { is_enough(previous) && (!self.rules.each_set || is_enough(members)) }
    }

    fn old_primary(&self, s: &State, step: &mut impl FnMut(&'static str, u8, State)) {
        if s.written == s.committed && s.written < 2 { step("record {0} is logged", s.written + 1, State { written: s.written + 1, ..*s }); }
        for host in each(self.followers(s, 0, self.rules.no_confirming)).filter(|&host| s.held[host] < s.written) {
            let mut t = *s;
            t.held[host] += 1;
            step("host {0} stores and confirms a record", host as u8, t);
        }
        let named = if s.committed == 0 { OLD } else { self.new };
        if s.committed < s.written && 2 * count(named & mask(|h| s.held[h] > s.committed)) >= count(named) {
            step("record {0} is acknowledged", s.committed + 1, State { committed: s.committed + 1, ..*s });
        }
        if self.may_lease(s, 0, self.roster(s.committed)) {
            let mut t = *s;
            t.leases[0] = true;
            step("the old primary gets a lease", 0, t);
        }
    }

    fn candidate(&self, s: &State, c: usize, step: &mut impl FnMut(&'static str, u8, State)) {
        let (me, term) = (s.candidates[c], c as u8 + 1);
        let with = |candidate| { let mut t = *s; t.candidates[c] = candidate; t };
        let stops = |hosts: u8, set: u8| 2 * count(hosts & set) + u8::from(!self.rules.majority) > count(set);
        match me.phase {
            Phase::Fencing => {
                for host in each(!me.fenced).filter(|&h| s.promised[h] < term && (s.place[h] == 0 || !self.rules.outdated)) {
                    let mut t = with(Candidate { fenced: me.fenced | 1 << host, ..me });
                    t.promised[host] = term;
                    step(["term 1 fences host {0}", "term 2 fences host {0}"][c], host as u8, t);
                }
                // The standby streams by itself, so it may have more than the fenced hosts.
                for end in each(me.fenced).map(|host| s.held[host]).max().unwrap_or(0)..=s.written {
                    let Roster { members, previous } = self.roster(end);
                    if stops(me.fenced, members) && (previous == 0 || !self.rules.previous || stops(me.fenced, previous)) {
                        step("a standby is promoted with the log up to {0}", end, with(Candidate { phase: Phase::Proven, fenced: 0, end, ..me }));
                    }
                }
            }
            Phase::Proven => {
                let mut t = with(Candidate { phase: Phase::Open, ..me });
                if self.rules.wait { t.leases[..=c].fill(false); }
                step("term {0} opens", term, t);
            }
            Phase::Open => {
                for host in (0..HOSTS).filter(|&host| s.place[host] < term) {
                    let mut t = *s;
                    t.place[host] = term;
                    step(["host {0} hears of term 1", "host {0} hears of term 2"][c], host as u8, t);
                }
                let roster = self.roster(me.end);
                if self.may_lease(s, term, roster) {
                    let mut t = *s;
                    t.leases[c + 1] = true;
                    step("term {0} gets a lease", term, t);
                }
                let named = if roster.previous == 0 { roster.members } else { roster.previous };
                if s.leases[c + 1] && 2 * count(named & self.followers(s, term, self.rules.no_confirming)) > count(named) {
                    step("term {0} acknowledges a write", term, with(Candidate { has_acknowledged: true, ..me }));
                }
            }
        }
    }
}

impl World for Case {
    type State = State;

    fn first(&self) -> State { State::default() }

    fn next(&self, s: &State, out: &mut Vec<Step<State>>) {
        let mut step = |label, n, t| out.push(Step { label, a: [n, 0, 0, 0], class: Class::Progress, bad: None, s: t });
        self.old_primary(s, &mut step);
        for c in 0..self.candidates { self.candidate(s, c, &mut step); }
    }

    fn check(&self, s: &State) -> Option<&'static str> {
        for (c, me) in s.candidates.iter().enumerate() {
            if s.leases[c + 1] && (s.committed > me.end || s.candidates[1 - c].has_acknowledged) {
                return Some("T1 a new primary serves, and lacks an acknowledged write");
            }
            if me.has_acknowledged && s.leases[0] { return Some("T2 the old primary serves after a new one has acknowledged a write"); }
        }
        None
    }
}

pub fn cases(quick: bool) -> Vec<Case> {
    let kept = |name, new| Case { name, rules: KEPT, breaks: false, new, candidates: 2 };
    let without = |name, new, candidates, rules| Case { name, rules, breaks: true, new, candidates };
    let mut cases = vec![
        kept("ok-terms-other-members", 0b1100),
        without("t-fenced-hosts-confirm", 0b1111, 1, Rules { no_confirming: false, ..KEPT }),
        without("t-fenced-hosts-grant", 0b1111, 1, Rules { no_granting: false, ..KEPT }),
        without("t-half-is-enough", 0b1111, 1, Rules { majority: false, ..KEPT }),
        without("t-no-previous", 0b1100, 1, Rules { previous: false, ..KEPT }),
        without("t-any-place", 0b1100, 2, Rules { outdated: false, ..KEPT }),
        without("t-any-grant", 0b1111, 1, Rules { half: false, ..KEPT }),
        without("t-lease-of-one-set", 0b1100, 1, Rules { each_set: false, ..KEPT }),
        without("t-no-wait", 0b1111, 1, Rules { wait: false, ..KEPT }),
    ];
    if !quick { cases.extend([kept("ok-terms-more-members", 0b1111), kept("ok-terms-one-replaced", 0b1110)]); }
    cases
}
