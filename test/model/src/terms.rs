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
    /// The previous members leave the roster only when half of the new ones have granted the running lease.
    cover: bool,
    /// A host that has stored a later term refuses the fence.
    overruled: bool,
    /// The first commit of a new primary waits for the previous members.
    first_setting: bool,
    /// The old primary goes on in a later term only after it has fenced most members.
    fences_to_stay: bool,
}
const KEPT: Rules = Rules { no_confirming: true, no_granting: true, majority: true, previous: true, outdated: true, half: true, each_set: true, wait: true, cover: true, overruled: true, first_setting: true, fences_to_stay: true };

const HOSTS: usize = 4;
const OLD: u8 = 0b0111;

/// Sets of hosts are bit masks. `previous` is 0 while no change is under way.
#[derive(Clone, Copy, Hash, Default)]
struct Roster { members: u8, previous: u8 }

#[derive(Clone, Copy, Hash, Default, PartialEq)]
enum Phase { #[default] Fencing, Proven, Open }

#[derive(Clone, Copy, Hash, Default)]
struct Candidate { phase: Phase, fenced: u8, end: u8, has_dropped_previous: bool, has_acknowledged: bool }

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
    /// The hosts that have granted the old primary's lease.
    grantors: u8,
    candidates: [Candidate; 2],
}

pub struct Case { pub name: &'static str, pub breaks: bool, rules: Rules, new: u8, candidates: usize, second_is_old_host: bool }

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

    fn may_lease(&self, granting: u8, Roster { members, previous }: Roster) -> bool {
        let is_enough = |set: u8| count(granting & set) >= if self.rules.half { count(set).div_ceil(2) } else { 1 };
        if previous == 0 { is_enough(members) } else { is_enough(previous) && (!self.rules.each_set || is_enough(members)) }
    }

    fn old_primary(&self, s: &State, step: &mut impl FnMut(&'static str, u8, State)) {
        let is_covered = !s.leases[0] || !self.rules.cover || 2 * count(s.grantors & self.new) >= count(self.new);
        if s.written == s.committed && (s.written == 0 || s.written == 1 && is_covered) { step("record {0} is logged", s.written + 1, State { written: s.written + 1, ..*s }); }
        for host in each(self.followers(s, 0, self.rules.no_confirming)).filter(|&host| s.held[host] < s.written) {
            let mut t = *s;
            t.held[host] += 1;
            step("host {0} stores and confirms a record", host as u8, t);
        }
        let named = if s.committed == 0 { OLD } else { self.new };
        if s.committed < s.written && 2 * count(named & mask(|h| s.held[h] > s.committed)) >= count(named) {
            step("record {0} is acknowledged", s.committed + 1, State { committed: s.committed + 1, ..*s });
        }
        let (willing, roster) = (self.followers(s, 0, self.rules.no_granting), self.roster(s.committed));
        let is_least = |some: u8| self.may_lease(some, roster) && each(some).all(|h| !self.may_lease(some & !(1 << h), roster));
        for grantors in (0..1 << HOSTS).filter(|&some| some & !willing == 0 && is_least(some)) {
            let mut t = State { grantors, ..*s };
            t.leases[0] = true;
            step("the old primary gets a lease from the hosts {0}", grantors, t);
        }
    }

    fn candidate(&self, s: &State, c: usize, step: &mut impl FnMut(&'static str, u8, State)) {
        let (me, term) = (s.candidates[c], c as u8 + 1);
        let with = |candidate| { let mut t = *s; t.candidates[c] = candidate; t };
        let stops = |hosts: u8, set: u8| 2 * count(hosts & set) + u8::from(!self.rules.majority) > count(set);
        match me.phase {
            Phase::Fencing => {
                for host in each(!me.fenced).filter(|&h| (s.promised[h] < term || !self.rules.overruled) && (s.place[h] == 0 || !self.rules.outdated)) {
                    let mut t = with(Candidate { fenced: me.fenced | 1 << host, ..me });
                    t.promised[host] = term;
                    step(["term 1 fences host {0}", "term 2 fences host {0}"][c], host as u8, t);
                }
                if c == 1 && self.second_is_old_host {
                    let Roster { members, previous } = self.roster(s.committed);
                    if !self.rules.fences_to_stay || stops(me.fenced, members) && (previous == 0 || stops(me.fenced, previous)) {
                        // From now on, its commits and its lease count as those of term 2.
                        let mut t = with(Candidate { phase: Phase::Open, fenced: 0, end: s.written, ..me });
                        t.leases[0] = false;
                        step("the old primary goes on in term 2", 0, t);
                    }
                    return;
                }
                // The standby streams by itself, so it may have more than the fenced hosts.
                for end in each(me.fenced).map(|host| s.held[host]).max().unwrap_or(0)..=s.written {
                    let Roster { members, previous } = self.roster(end);
                    if stops(me.fenced, members) && (previous == 0 || !self.rules.previous || stops(me.fenced, previous)) {
                        step("a standby is promoted with the log up to {0}", end, with(Candidate { phase: Phase::Proven, end, ..me }));
                    }
                }
            }
            Phase::Proven => {
                let mut t = with(Candidate { phase: Phase::Open, fenced: 0, ..me });
                // It knows only of the grants of the hosts that it has fenced.
                if self.rules.wait && me.fenced & s.grantors != 0 { (t.leases[0], t.grantors) = (false, 0); }
                if self.rules.wait { t.leases[1..=c].fill(false); }
                step("term {0} opens", term, t);
            }
            Phase::Open => {
                for host in (0..HOSTS).filter(|&host| s.place[host] < term) {
                    let mut t = *s;
                    t.place[host] = term;
                    step(["host {0} hears of term 1", "host {0} hears of term 2"][c], host as u8, t);
                }
                let roster = self.roster(if me.has_dropped_previous { 2 } else { me.end });
                if self.may_lease(self.followers(s, term, self.rules.no_granting), roster) {
                    let mut t = *s;
                    t.leases[c + 1] = true;
                    step("term {0} gets a lease", term, t);
                }
                let named = if roster.previous == 0 || !self.rules.first_setting { roster.members } else { roster.previous };
                let confirms = |set: u8| 2 * count(set & self.followers(s, term, self.rules.no_confirming)) > count(set);
                if roster.previous != 0 && confirms(named) && confirms(roster.members) {
                    step("term {0} drops the previous members", term, with(Candidate { has_dropped_previous: true, ..me }));
                }
                if s.leases[c + 1] && confirms(named) {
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
        if !self.second_is_old_host || s.candidates[1].phase != Phase::Open { self.old_primary(s, &mut step); }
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
    let kept = |name, new| Case { name, rules: KEPT, breaks: false, new, candidates: 2, second_is_old_host: false };
    let without = |name, new, candidates, rules| Case { name, rules, breaks: true, new, candidates, second_is_old_host: false };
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
        without("t-uncovered-lease", 0b1100, 1, Rules { cover: false, ..KEPT }),
        without("t-any-term", 0b1100, 2, Rules { overruled: false, ..KEPT }),
        without("t-new-members-first", 0b1100, 2, Rules { first_setting: false, ..KEPT }),
        Case { second_is_old_host: true, ..without("t-stays-without-fences", 0b1100, 2, Rules { fences_to_stay: false, ..KEPT }) },
        Case { second_is_old_host: true, ..kept("ok-terms-old-host-stays", 0b1100) },
    ];
    if !quick { cases.extend([kept("ok-terms-more-members", 0b1111), kept("ok-terms-one-replaced", 0b1110)]); }
    cases
}
