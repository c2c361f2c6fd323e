//! A Postgres server whose log is mirrored on several hosts, while the roster changes and two restores run (rules
//! `mirror-quorum` and `one-database`). The server never stops: a host that is cut off is one whose steps come late, and a
//! destroyed one takes no more steps. No operator states that missing hosts are off.
use crate::World;
use crate::model::{Class, Step};

/// true = the rule is kept.
#[derive(Clone, Copy)]
pub struct Rules {
    /// Commits wait for at least half of the members.
    half: bool,
    /// The setting names new members only after the old ones have confirmed the new roster.
    commit_first: bool,
    /// The roster keeps the previous members until the setting has changed, and a restore needs most of them, too.
    previous: bool,
    /// A restore needs more than half of the members.
    majority: bool,
    /// Only the hosts that still have their log count for that.
    witness: bool,
    /// A host that a restore has locked confirms nothing more.
    fence: bool,
    /// Only one restore can lock a host.
    exclusive: bool,
    /// The restored database opens only when the leases of the old one have expired.
    wait: bool,
}
const KEPT: Rules = Rules { half: true, commit_first: true, previous: true, majority: true, witness: true, fence: true, exclusive: true, wait: true };

const HOSTS: usize = 4;
const MAX_LOG: usize = 3;

/// Sets of hosts are bit masks. `previous` is 0 while no change is under way.
#[derive(Clone, Copy, Hash, Default)]
struct Roster { members: u8, previous: u8 }

#[derive(Clone, Copy, Hash, Default)]
enum Restore { #[default] Locking, Recovered { end: u8, has_waited: bool }, Open { end: u8 }, Refused }

#[derive(Clone, Copy, Hash, Default)]
pub struct State {
    /// The roster as of each position of the log. Each record also stands for a client's write, and renews a lease.
    log: [Roster; MAX_LOG + 1],
    written: u8,
    acknowledged: u8,
    /// The leases that the records up to here have renewed are over.
    expired: u8,
    /// `synchronous_standby_names`
    named: u8,
    quorum: u8,
    held: [u8; HOSTS],
    /// The host that has lost its drive, and still runs.
    emptied: u8,
    locked: [u8; 2],
    restores: [Restore; 2],
}

pub struct Case { pub name: &'static str, pub breaks: bool, rules: Rules, records: u8, restores: usize, loses_drive: bool }

fn count(hosts: u8) -> u8 { hosts.count_ones() as u8 }
fn each(hosts: u8) -> impl Iterator<Item = usize> { (0..HOSTS).filter(move |h| hosts >> h & 1 == 1) }

impl Case {
    fn least_quorum(&self, members: u8) -> u8 {
        if count(members) <= 1 { 0 } else if self.rules.half { count(members).div_ceil(2) } else { 1 }
    }

    /// A lone member does not stop the server, which may go on without it.
    fn stops(&self, locked: u8, members: u8) -> bool {
        count(members) > 1 && 2 * count(locked & members) + u8::from(!self.rules.majority) > count(members)
    }

    fn keeper(&self, s: &State, step: &mut impl FnMut(&'static str, u8, State)) {
        let roster = s.log[s.written as usize];
        let mut append = |label, roster: Roster| if s.written < self.records {
            let mut t = State { written: s.written + 1, ..*s };
            t.log[t.written as usize] = roster;
            step(label, roster.members, t);
        };
        append("a client's write is logged", roster);
        if roster.previous == 0 {
            for members in (1..1 << HOSTS).filter(|&members| members != roster.members) {
                append("the roster with the members {0} is logged", Roster { members, previous: roster.members });
            }
        } else if s.named == roster.members {
            append("the roster without previous members is logged", Roster { previous: 0, ..roster });
        }
        let may_apply = s.acknowledged == s.written || !self.rules.commit_first;
        let named = if may_apply { roster.members } else { s.named };
        for quorum in self.least_quorum(named)..=count(named) {
            step("commits wait for {0} of the named hosts", quorum, State { named, quorum, ..*s });
        }
    }

    fn restore(&self, s: &State, r: usize, step: &mut impl FnMut(&'static str, u8, State)) {
        let with = |restore| { let mut t = *s; t.restores[r] = restore; t };
        match s.restores[r] {
            Restore::Locking => {
                let taken = s.locked[r] | if self.rules.exclusive { s.locked[1 - r] } else { 0 };
                for host in each(!taken) {
                    let mut t = *s;
                    t.locked[r] |= 1 << host;
                    step("a restore locks host {0}", host as u8, t);
                }
                let holders = s.locked[r] & !s.emptied;
                let Some(end) = each(holders).map(|host| s.held[host]).max() else { return };
                let Roster { members, previous } = s.log[end as usize];
                let counted = if self.rules.witness { holders } else { s.locked[r] };
                if self.stops(counted, members) && (previous == 0 || !self.rules.previous || self.stops(counted, previous)) {
                    step("a restore recovers the log up to {0}", end, with(Restore::Recovered { end, has_waited: false }));
                } else {
                    let mut t = with(Restore::Refused);
                    t.locked[r] = 0;
                    step("a restore refuses, and unlocks its hosts", 0, t);
                }
            }
            Restore::Recovered { end, has_waited: false } if self.rules.wait =>
                step("the time of a lease passes", 0, State { expired: s.written, ..with(Restore::Recovered { end, has_waited: true }) }),
            Restore::Recovered { end, .. } => step("the restored database opens", 0, with(Restore::Open { end })),
            Restore::Open { .. } | Restore::Refused => {}
        }
    }
}

impl World for Case {
    type State = State;

    fn first(&self) -> State {
        let mut s = State { named: 0b0111, quorum: 3, ..State::default() };
        s.log[0].members = s.named;
        s
    }

    fn next(&self, s: &State, out: &mut Vec<Step<State>>) {
        let mut step = |label, n, t| out.push(Step { label, a: [n, 0, 0, 0], class: Class::Progress, bad: None, s: t });
        self.keeper(s, &mut step);
        let fenced = if self.rules.fence { s.locked[0] | s.locked[1] } else { 0 };
        for host in each(!fenced & !s.emptied).filter(|&host| s.held[host] < s.written) {
            let mut t = *s;
            t.held[host] += 1;
            step("host {0} stores and confirms a record", host as u8, t);
        }
        if self.loses_drive && s.emptied == 0 {
            for host in 0..HOSTS { step("host {0} loses its drive", host as u8, State { emptied: 1 << host, ..*s }); }
        }
        let confirming = each(s.named).filter(|&host| s.held[host] > s.acknowledged).count() as u8;
        if s.acknowledged < s.written && confirming >= s.quorum {
            step("record {0} is acknowledged", s.acknowledged + 1, State { acknowledged: s.acknowledged + 1, ..*s });
        }
        for r in 0..self.restores { self.restore(s, r, &mut step); }
    }

    fn check(&self, s: &State) -> Option<&'static str> {
        let mut ends = s.restores.iter().filter_map(|one| match one { Restore::Open { end } => Some(*end), _ => None });
        let end = ends.next()?;
        if ends.next().is_some() { return Some("R1 two restores have opened a database"); }
        if s.acknowledged > end { return Some("R2 the restored database lacks an acknowledged write"); }
        (s.acknowledged > s.expired).then_some("R3 a node may still serve from the old database")
    }
}

pub fn cases(quick: bool) -> Vec<Case> {
    let kept = |name, records, restores| Case { name, rules: KEPT, breaks: false, records, restores, loses_drive: false };
    let without = |name, rules| Case { name, rules, breaks: true, records: 2, restores: 1, loses_drive: false };
    vec![
        kept("ok-mirror", if quick { 2 } else { 3 }, 1),
        kept("ok-two-restores", if quick { 1 } else { 2 }, 2),
        Case { loses_drive: true, ..kept("ok-mirror-lost-drive", if quick { 1 } else { 2 }, 1) },
        Case { loses_drive: true, records: 1, ..without("r-any-host-counts", Rules { witness: false, ..KEPT }) },
        without("r-any-quorum", Rules { half: false, ..KEPT }),
        without("r-setting-first", Rules { commit_first: false, ..KEPT }),
        without("r-no-previous", Rules { previous: false, ..KEPT }),
        without("r-half-is-enough", Rules { majority: false, ..KEPT }),
        without("r-no-fence", Rules { fence: false, ..KEPT }),
        Case { restores: 2, records: 0, ..without("r-shared-locks", Rules { exclusive: false, ..KEPT }) },
        without("r-no-wait", Rules { wait: false, ..KEPT }),
    ]
}
