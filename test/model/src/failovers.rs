//! A failover, and the verdict on it (rule `lesser-database`). A primary has two standbys, and two nodes have a drive
//! each. Any standby may be promoted, or a backup restored. Removal goes on by itself only if nothing was lost.
//!
//! The nodes write their view of the standbys into the database. A server that has such a view has every earlier commit.
//! If the view says that commits wait for this server, it has the later ones, too.
use crate::World;
use crate::model::{Class, Step};

/// true = the rule is kept.
#[derive(Clone, Copy)]
pub struct Rules {
    /// A standby counts only if every commit waits for it. One of a quorum does not.
    required_only: bool,
    /// The promoted server may be any standby that does not follow it.
    elimination: bool,
    /// The promoted server has received its log as a standby, not from a backup.
    streamed: bool,
    /// A node commits a stamp whenever it sees a new version of the view.
    stamp_after_change: bool,
    /// The statement that replaces a lacking stamp also records the doubt.
    doubt_with_stamp: bool,
    /// The verdict waits until every running node has compared its drive.
    all_compared: bool,
    /// A doubt also counts after the verdict `lossless`.
    late_doubt: bool,
    /// `lossless` covers only the drives that had accepted the database before the failover.
    accepted_before: bool,
    /// A confirmation is for one timeline.
    confirm_once: bool,
    /// A doubt does not undo a confirmation.
    confirmed_wins: bool,
}
const KEPT: Rules = Rules {
    required_only: true, elimination: true, streamed: true, stamp_after_change: true, doubt_with_stamp: true,
    all_compared: true, late_doubt: true, accepted_before: true, confirm_once: true, confirmed_wins: true,
};

/// Whom commits wait for: `synchronous_standby_names`.
#[derive(Clone, Copy, Hash, PartialEq, Default)]
enum Setting { #[default] First, Second, AnyOne, Nobody }
const SETTINGS: [Setting; 4] = [Setting::First, Setting::Second, Setting::AnyOne, Setting::Nobody];

/// `version` grows with each change of `view`.
#[derive(Clone, Copy, Hash, PartialEq, Default)]
struct Database { has_commit: bool, stamps: [u8; 2], view: Option<Setting>, version: u8 }

#[derive(Clone, Copy, Hash, PartialEq, Default)]
enum Verdict { #[default] None, Lossless, Confirmed }

/// `last_look`: the version of the view then. `is_paused`: its drive remembers an earlier database.
#[derive(Clone, Copy, Hash, PartialEq, Default)]
struct Node { stamp: u8, last_look: u8, is_down: bool, is_paused: bool, has_compared: bool, owes_doubt: bool }

#[derive(Clone, Copy, Hash, PartialEq, Default)]
enum Phase { #[default] Before, Promoted { server: usize, is_followed: bool }, Restored }

#[derive(Clone, Copy, Hash, PartialEq, Default)]
pub struct State {
    primary: Database, standbys: [Database; 2], setting: Setting, phase: Phase, nodes: [Node; 2],
    verdict: Verdict, is_doubted: bool, changes: u8, downs: u8, stamps: u8,
    /// An earlier failover has lost commits, and nobody has confirmed it.
    lost_earlier: bool,
    // The rest is known only to the checks.
    /// The setting under which the one commit of a client was acknowledged, and `changes` at that moment.
    acknowledged: Option<(Setting, u8)>,
    /// For each node, a bit for each value of `changes` at which it has looked.
    looked: [u8; 2],
    /// The drives whose stamp the database lacked at the failover.
    lacked: [bool; 2],
    /// The nodes whose word counts: they ran at the verdict, or have compared.
    ran: [bool; 2],
    is_checked: bool,
}

/// `strict`: also what no node can know counts as a violation.
pub struct Case { pub name: &'static str, pub breaks: bool, rules: Rules, changes: u8, stamps: u8, strict: bool }

/// Commits the primary's state. Returns a state for each set of standbys that the commit may have waited for.
fn commit(t: State) -> Vec<State> {
    let on = |standby: usize| { let mut u = t; u.standbys[standby] = t.primary; u };
    match t.setting {
        Setting::First => vec![on(0)],
        Setting::Second => vec![on(1)],
        Setting::AnyOne => vec![on(0), on(1)],
        Setting::Nobody => vec![t],
    }
}

fn stamp(mut t: State, n: usize) -> Vec<State> {
    t.nodes[n].stamp += 1;
    t.primary.stamps[n] = t.nodes[n].stamp;
    commit(t)
}

fn fail_over(s: &State, to: Database, phase: Phase) -> State {
    let mut t = State { primary: to, standbys: Default::default(), setting: Setting::Nobody, stamps: 0, phase, ..*s };
    for n in 0..2 {
        t.lacked[n] = to.stamps[n] < s.nodes[n].stamp;
        t.nodes[n] = Node { is_paused: true, last_look: 0, ..s.nodes[n] };
    }
    t
}

type Out<'a> = &'a mut dyn FnMut(&'static str, usize, Class, State);

impl Case {
    fn before(&self, s: &State, step: Out) {
        if *s == State::default() {
            step("an earlier failover has lost commits", 0, Class::Fault, State { lost_earlier: true, ..*s });
            step("an operator has confirmed the database", 0, Class::Client, State { verdict: Verdict::Confirmed, ..*s });
        }
        if s.acknowledged.is_none() {
            let t = State { primary: Database { has_commit: true, ..s.primary }, acknowledged: Some((s.setting, s.changes)), ..*s };
            for u in commit(t) { step("a commit is acknowledged", 0, Class::Client, u); }
        }
        for (i, setting) in SETTINGS.into_iter().enumerate().filter(|&(_, other)| s.changes < self.changes && other != s.setting) {
            step("commits wait for (first, second, any one, nobody)[{0}]", i, Class::Fault, State { setting, changes: s.changes + 1, ..*s });
        }
        for n in (0..2).filter(|&n| !s.nodes[n].is_down) {
            if s.stamps < self.stamps {
                for u in stamp(State { stamps: s.stamps + 1, ..*s }, n) { step("node {0} stamps", n, Class::Client, u); }
            }
            for u in self.look(s, n) { step("node {0} looks at the standbys", n, Class::Client, u); }
        }
        let verdict = if self.rules.confirm_once { Verdict::None } else { s.verdict };
        for server in 0..2 {
            let mut t = *s;
            t.standbys[server] = s.primary;
            step("standby {0} catches up", server, Class::Fault, t);
            let promoted = fail_over(s, s.standbys[server], Phase::Promoted { server, is_followed: false });
            step("standby {0} is promoted", server, Class::Fault, State { verdict, ..promoted });
        }
        // A backup is an earlier state of the primary, like a standby that lags.
        step("a backup is restored, and standby 1 follows it", 0, Class::Fault, State { verdict, ..fail_over(s, s.standbys[1], Phase::Restored) });
    }

    fn look(&self, s: &State, n: usize) -> Vec<State> {
        let (now, mut t) = (Some(s.setting), *s);
        t.looked[n] |= 1 << s.changes;
        if s.primary.view != now { t.primary = Database { view: now, version: s.primary.version + 1, ..s.primary }; }
        if s.nodes[n].last_look == t.primary.version { return vec![t]; }
        t.nodes[n].last_look = t.primary.version;
        if self.rules.stamp_after_change { commit(t).into_iter().flat_map(|u| stamp(u, n)).collect() } else { commit(t) }
    }

    fn after(&self, s: &State, step: Out) {
        let r = &self.rules;
        if let Phase::Promoted { server, is_followed: false } = s.phase {
            step("the other standby follows", 0, Class::Progress, State { phase: Phase::Promoted { server, is_followed: true }, ..*s });
        }
        let may_doubt = match s.verdict { Verdict::None => true, Verdict::Lossless => r.late_doubt, Verdict::Confirmed => !r.confirmed_wins };
        for n in 0..2 {
            let (node, mut t) = (s.nodes[n], *s);
            if node.is_down {
                t.nodes[n].is_down = false;
                step("node {0} starts", n, Class::Client, t);
            } else if node.owes_doubt {
                t.nodes[n].owes_doubt = false;
                t.is_doubted |= may_doubt;
                step("node {0} records its doubt", n, Class::Progress, t);
            } else if s.primary.stamps[n] < node.stamp {
                t.primary.stamps[n] = node.stamp;
                if r.doubt_with_stamp { t.is_doubted |= may_doubt } else { t.nodes[n].owes_doubt = true }
                step("node {0} finds its stamp lacking, and commits a new one", n, Class::Progress, t);
            } else if !node.has_compared {
                t.nodes[n].has_compared = true;
                t.ran[n] = true;
                step("node {0} reports that it has compared", n, Class::Progress, t);
            } else if !s.is_doubted && (s.verdict == Verdict::Confirmed || (s.verdict == Verdict::Lossless && !(r.accepted_before && s.lost_earlier))) {
                t.nodes[n].is_paused = false;
                step("node {0} adopts the database for its drive", n, Class::Progress, t);
            }
        }
        let have_compared = !r.all_compared || s.nodes.iter().all(|n| n.is_down || n.has_compared);
        if s.verdict == Verdict::None && !s.is_doubted && have_compared && self.is_proven(s) {
            // A node that is down now is not waited for.
            let ran = [0, 1].map(|n| s.nodes[n].has_compared || !s.nodes[n].is_down);
            step("a node records `lossless`", 0, Class::Progress, State { verdict: Verdict::Lossless, ran, ..*s });
        }
        if !s.is_checked {
            step("the operator confirms", 0, Class::Client, State { verdict: Verdict::Confirmed, is_doubted: false, is_checked: true, ..*s });
        }
    }

    fn is_proven(&self, s: &State) -> bool {
        let r = &self.rules;
        let is_required = |standby: usize| match s.primary.view {
            Some(Setting::First) => standby == 0,
            Some(Setting::Second) => standby == 1,
            Some(Setting::AnyOne) => !r.required_only,
            Some(Setting::Nobody) | None => false,
        };
        match s.phase {
            Phase::Before => false,
            Phase::Restored => !r.streamed && is_required(0),
            Phase::Promoted { .. } if !r.elimination => is_required(0) || is_required(1),
            Phase::Promoted { server, is_followed } => is_required(server) && (is_followed || is_required(1 - server)),
        }
    }

    /// The limit of the proof: commits stopped waiting for the promoted standby, and the nodes that could tell are down.
    fn cannot_be_known(&self, s: &State) -> bool {
        let Some((setting, changes)) = s.acknowledged else { return false };
        let can_tell = |n: usize| s.ran[n] && (s.lacked[n] || s.looked[n] & 1 << changes != 0);
        !self.strict && s.primary.view.is_some_and(|view| view != setting) && !(0..2).any(can_tell)
    }
}

impl World for Case {
    type State = State;

    fn first(&self) -> State { State::default() }

    fn next(&self, s: &State, out: &mut Vec<Step<State>>) {
        let mut step = |label, n: usize, class, t: State| if t != *s { out.push(Step { label, a: [n as u8, 0, 0, 0], class, bad: None, s: t }) };
        if s.phase == Phase::Before { self.before(s, &mut step) } else { self.after(s, &mut step) }
        // Node 1 may die with the primary's host. Node 0 would do the same.
        if s.downs == 0 {
            let mut t = State { downs: 1, ..*s };
            t.nodes[1] = Node { is_down: true, owes_doubt: false, ..s.nodes[1] };
            step("node {0} dies", 1, Class::Fault, t);
        }
    }

    fn check(&self, s: &State) -> Option<&'static str> {
        let removes = s.phase != Phase::Before && !s.is_doubted && s.nodes.iter().any(|n| !n.is_down && !n.is_paused);
        if !removes || s.is_checked { return None; }
        let has_lost = s.acknowledged.is_some() && !s.primary.has_commit;
        (s.lost_earlier || (has_lost && !self.cannot_be_known(s))).then_some("L1 data is removed although a commit was lost")
    }

    fn check_quiet(&self, s: &State) -> Option<&'static str> {
        let is_paused = s.is_doubted || s.nodes.iter().any(|n| !n.is_down && n.is_paused);
        let is_plain = matches!(s.phase, Phase::Promoted { server: 0, .. }) && s.changes == 0 && s.primary.view.is_some() && !s.lost_earlier;
        if is_paused && is_plain { return Some("L2 removal stays paused after the synchronous standby was promoted"); }
        (is_paused && s.is_checked).then_some("L3 a running node stays paused after a confirmation")
    }
}

pub fn cases(quick: bool) -> Vec<Case> {
    let without = |name, rules| Case { name, rules, breaks: true, changes: 1, stamps: 1, strict: false };
    vec![
        Case { breaks: false, changes: if quick { 1 } else { 2 }, ..without("ok-verdicts", KEPT) },
        // While the setting stays, the proof has no limit.
        Case { breaks: false, changes: 0, stamps: 2, strict: true, ..without("ok-verdicts-same-setting", KEPT) },
        Case { strict: true, ..without("l-limit-unseen-change", KEPT) },
        without("l-quorum-counts", Rules { required_only: false, ..KEPT }),
        without("l-no-elimination", Rules { elimination: false, ..KEPT }),
        without("l-backup-counts", Rules { streamed: false, ..KEPT }),
        without("l-change-without-stamp", Rules { stamp_after_change: false, ..KEPT }),
        without("l-stamp-then-doubt", Rules { doubt_with_stamp: false, ..KEPT }),
        without("l-not-all-compared", Rules { all_compared: false, ..KEPT }),
        without("l-no-late-doubt", Rules { late_doubt: false, ..KEPT }),
        without("l-paused-before", Rules { accepted_before: false, ..KEPT }),
        without("l-confirmed-for-ever", Rules { confirm_once: false, ..KEPT }),
        without("l-doubt-after-confirm", Rules { confirmed_wins: false, ..KEPT }),
    ]
}
