//! A voter's durable state: its vote, its log and its last snapshot. That is a few kilobytes, so each change replaces the
//! whole file. The value itself is kept in memory, and openraft rebuilds it from the snapshot and the log.

use std::fmt::Debug;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::ops::RangeBounds;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use futures_util::{Stream, TryStreamExt};
use openraft::storage::{EntryResponder, IOFlushed, RaftLogStorage, RaftStateMachine};
use openraft::type_config::alias::{
    EntryOf, LogIdOf, SnapshotMetaOf, SnapshotOf, StoredMembershipOf, VoteOf,
};
use openraft::{EntryPayload, LogState, RaftLogReader, RaftSnapshotBuilder};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::types::{Swap, Types, VoterId};

const FORMAT_VERSION: u32 = 1;

/// The value, and how far the log is applied to it.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Applied {
    pub(crate) meta: SnapshotMetaOf<Types>,
    pub(crate) value: String,
}

impl From<Applied> for SnapshotOf<Types, String> {
    fn from(Applied { meta, value }: Applied) -> Self {
        SnapshotOf::<Types, String> {
            meta,
            snapshot: value,
        }
    }
}

#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Content {
    format_version: u32,
    group: String,
    id: VoterId,
    vote: Option<VoteOf<Types>>,
    purged: Option<LogIdOf<Types>>,
    entries: Vec<EntryOf<Types>>,
    snapshot: Option<Applied>,
}

#[derive(Clone)]
pub(crate) struct Store {
    file: Arc<PathBuf>,
    /// What the file has. The lock is held during a write.
    content: Arc<tokio::sync::Mutex<Content>>,
    applied: Arc<Mutex<Applied>>,
}

impl Store {
    /// Returns the store and the id of its voter. If the file is missing, damaged or of another group, the store is empty
    /// and the id is `new_id`: a voter that has forgotten its votes must not take part under its old id.
    pub(crate) async fn open(
        file: &Path,
        group: &str,
        new_id: VoterId,
    ) -> io::Result<(Store, VoterId)> {
        let kept = match fs::read(file) {
            Ok(bytes) => serde_json::from_slice::<Content>(&bytes).ok(),
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            Err(error) => return Err(error),
        };
        let kept = kept.filter(|kept| kept.format_version == FORMAT_VERSION && kept.group == group);
        let content = kept.unwrap_or_else(|| Content {
            format_version: FORMAT_VERSION,
            group: group.into(),
            id: new_id,
            vote: None,
            purged: None,
            entries: Vec::new(),
            snapshot: None,
        });
        let id = content.id.clone();
        let store = Store {
            file: Arc::new(file.into()),
            applied: Arc::new(Mutex::new(content.snapshot.clone().unwrap_or_default())),
            content: Arc::new(tokio::sync::Mutex::new(content)),
        };
        store.change(|_| {}).await?;
        Ok((store, id))
    }

    async fn change(&self, change: impl FnOnce(&mut Content)) -> io::Result<()> {
        let mut content = self.content.clone().lock_owned().await;
        let mut next = content.clone();
        change(&mut next);
        let file = self.file.clone();
        // The task keeps the lock even if the caller is cancelled, so that two writes never overlap.
        let writing = tokio::task::spawn_blocking(move || {
            replace(&file, &serde_json::to_vec(&next)?)?;
            *content = next;
            Ok(())
        });
        writing.await?
    }

    /// A snapshot that was built in the background may be older than one that the leader has sent since.
    async fn keep_snapshot(&self, snapshot: &Applied) -> io::Result<()> {
        let is_newer = |kept: &Applied| kept.meta.last_log_id > snapshot.meta.last_log_id;
        self.change(|content| {
            if !content.snapshot.as_ref().is_some_and(is_newer) {
                content.snapshot = Some(snapshot.clone());
            }
        })
        .await
    }
}

fn replace(file: &Path, bytes: &[u8]) -> io::Result<()> {
    let unfinished = file.with_extension("unfinished");
    let mut options = OpenOptions::new();
    options.write(true).create(true).truncate(true).mode(0o600);
    let mut out = options.open(&unfinished)?;
    out.write_all(bytes)?;
    out.sync_all()?;
    fs::rename(unfinished, file)?;
    File::open(file.parent().unwrap_or(Path::new(".")))?.sync_all()
}

impl RaftLogReader<Types> for Store {
    async fn try_get_log_entries<R>(&mut self, range: R) -> io::Result<Vec<EntryOf<Types>>>
    where
        R: RangeBounds<u64> + Clone + Debug + Send,
    {
        let content = self.content.lock().await;
        let entries = content.entries.iter();
        let wanted = entries.filter(|entry| range.contains(&entry.log_id.index));
        Ok(wanted.cloned().collect())
    }

    async fn read_vote(&mut self) -> io::Result<Option<VoteOf<Types>>> {
        Ok(self.content.lock().await.vote.clone())
    }
}

impl RaftLogStorage<Types> for Store {
    type LogReader = Store;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        let content = self.content.lock().await;
        let last = content.entries.last().map(|entry| entry.log_id.clone());
        Ok(LogState {
            last_purged_log_id: content.purged.clone(),
            last_log_id: last.or(content.purged.clone()),
        })
    }

    async fn get_log_reader(&mut self) -> Store {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &VoteOf<Types>) -> io::Result<()> {
        self.change(|content| content.vote = Some(vote.clone()))
            .await
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = EntryOf<Types>> + Send,
        I::IntoIter: Send,
    {
        self.change(|content| {
            for entry in entries {
                let earlier = |kept: &EntryOf<Types>| kept.log_id.index < entry.log_id.index;
                content.entries.retain(earlier);
                content.entries.push(entry);
            }
        })
        .await?;
        callback.io_completed(Ok(()));
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogIdOf<Types>>) -> io::Result<()> {
        let last = last.map(|id| id.index);
        let is_kept = |entry: &EntryOf<Types>| Some(entry.log_id.index) <= last;
        self.change(|content| content.entries.retain(is_kept)).await
    }

    async fn purge(&mut self, last: LogIdOf<Types>) -> io::Result<()> {
        self.change(|content| {
            let is_kept = |entry: &EntryOf<Types>| entry.log_id.index > last.index;
            content.entries.retain(is_kept);
            content.purged = Some(last);
        })
        .await
    }
}

impl RaftStateMachine<Types> for Store {
    type SnapshotData = String;
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(
        &mut self,
    ) -> io::Result<(Option<LogIdOf<Types>>, StoredMembershipOf<Types>)> {
        let meta = self.applied.lock().meta.clone();
        Ok((meta.last_log_id, meta.last_membership))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + Send,
    {
        while let Some((entry, responder)) = entries.try_next().await? {
            let mut applied = self.applied.lock();
            applied.meta.last_log_id = Some(entry.log_id.clone());
            match entry.payload {
                EntryPayload::Normal(Swap { expected, next }) if applied.value == expected => {
                    applied.value = next;
                }
                EntryPayload::Membership(voters) => {
                    applied.meta.last_membership =
                        StoredMembershipOf::<Types>::new(Some(entry.log_id), voters);
                }
                EntryPayload::Normal(_) | EntryPayload::Blank => {}
            }
            if let Some(responder) = responder {
                responder.send(applied.value.clone());
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        SnapshotBuilder(self.clone(), self.applied.lock().clone())
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMetaOf<Types>,
        value: String,
    ) -> io::Result<()> {
        let meta = meta.clone();
        let snapshot = Applied { meta, value };
        self.keep_snapshot(&snapshot).await?;
        *self.applied.lock() = snapshot;
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<SnapshotOf<Types, String>>> {
        Ok(self.content.lock().await.snapshot.clone().map(Into::into))
    }
}

/// Stores the state of one moment as a snapshot.
pub(crate) struct SnapshotBuilder(Store, Applied);

impl RaftSnapshotBuilder<Types> for SnapshotBuilder {
    type SnapshotData = String;

    async fn build_snapshot(&mut self) -> io::Result<SnapshotOf<Types, String>> {
        self.0.keep_snapshot(&self.1).await?;
        Ok(self.1.clone().into())
    }
}

#[cfg(test)]
mod tests {
    use openraft::StorageError;
    use openraft::testing::log::{StoreBuilder, Suite};
    use tempfile::TempDir;

    use super::*;

    impl From<u64> for VoterId {
        fn from(number: u64) -> VoterId {
            VoterId(format!("{number:020}"))
        }
    }

    struct InFolder;

    impl StoreBuilder<Types, Store, Store, TempDir> for InFolder {
        async fn build(&self) -> Result<(TempDir, Store, Store), StorageError<Types>> {
            let folder = TempDir::new().unwrap();
            let file = folder.path().join("voter.json");
            let (store, _) = Store::open(&file, "group", 1.into()).await.unwrap();
            Ok((folder, store.clone(), store))
        }
    }

    #[tokio::test]
    async fn passes_the_storage_suite_of_openraft() {
        Suite::test_all(InFolder).await.unwrap();
    }
}
