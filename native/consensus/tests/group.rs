//! Three voters with real files, whose messages the test carries.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anvil_consensus::{Transport, Voter};
use futures_util::future::join_all;
use parking_lot::Mutex;
use tempfile::TempDir;

struct Group {
    folder: TempDir,
    /// By the name of the host, with which each id begins.
    running: Arc<Mutex<BTreeMap<char, Arc<Voter>>>>,
}

impl Group {
    async fn of_three() -> Group {
        let group = Group {
            folder: TempDir::new().unwrap(),
            running: Arc::default(),
        };
        group.start("a1").await.found().await.unwrap();
        group.start("b1").await;
        group.start("c1").await;
        group.set_voters(["a1", "b1", "c1"]).await;
        group
    }

    async fn start(&self, new_id: &str) -> Arc<Voter> {
        let running = self.running.clone();
        let transport: Transport = Arc::new(move |to, message| {
            let voter = running.lock().get(&host_of(&to)).cloned();
            Box::pin(async move { voter?.receive(&message).await.ok() })
        });
        let file = self.folder.path().join(host_of(new_id).to_string());
        let voter = Voter::open(&file, "group", new_id.into(), transport).await;
        let voter = Arc::new(voter.unwrap());
        self.running.lock().insert(host_of(new_id), voter.clone());
        voter
    }

    async fn stop(&self, host: char) {
        let voter = self.running.lock().remove(&host).unwrap();
        voter.close().await.unwrap();
    }

    async fn on_leader<T>(&self, work: impl AsyncFn(&Voter) -> std::io::Result<T>) -> T {
        for _ in 0..1200 {
            let voters: Vec<_> = self.running.lock().values().cloned().collect();
            for voter in voters {
                if let Ok(result) = work(&voter).await {
                    return result;
                }
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        panic!("the group has no leader");
    }

    async fn swap(&self, expected: &str, next: &str) -> String {
        self.on_leader(async |voter| voter.swap(expected.into(), next.into()).await)
            .await
    }

    async fn set_voters(&self, ids: [&str; 3]) {
        self.on_leader(async |voter| voter.set_voters(ids.map(String::from).into()).await)
            .await;
    }
}

fn host_of(id: &str) -> char {
    id.chars().next().unwrap()
}

#[tokio::test]
async fn one_of_several_swaps_wins_also_after_the_leader_is_lost() {
    let group = Group::of_three().await;
    assert_eq!(group.swap("", "first").await, "first");
    group.stop('a').await;
    let seen = join_all(["x", "y", "z"].map(|next| group.swap("first", next))).await;
    assert!(seen[0] != "first" && seen.iter().all(|one| *one == seen[0]));

    group.stop('b').await;
    let alone = group.running.lock()[&'c'].clone();
    assert!(alone.swap("other".into(), "lone".into()).await.is_err());
}

#[tokio::test]
async fn a_voter_with_a_damaged_file_joins_under_a_new_id_and_the_value_survives_a_restart() {
    let group = Group::of_three().await;
    let mut value = String::new();
    // So many that the log is replaced by a snapshot.
    for number in 0..40 {
        value = group.swap(&value, &number.to_string()).await;
    }
    group.stop('c').await;
    std::fs::write(group.folder.path().join("c"), "{\"vote\":").unwrap();
    let replaced = group.start("c2").await;
    assert_eq!(replaced.id(), "c2");
    group.set_voters(["a1", "b1", "c2"]).await;
    group.stop('b').await;
    assert_eq!(group.swap("39", "last").await, "last");

    group.stop('a').await;
    group.stop('c').await;
    assert_eq!(group.start("b2").await.id(), "b1");
    assert_eq!(group.start("c3").await.id(), "c2");
    assert_eq!(group.swap("39", "too late").await, "last");
}
