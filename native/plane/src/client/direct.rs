//! Calls and tunnels to other nodes. They work without gossip, so a node can use them before it has a database.

use std::collections::HashMap;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::time::Duration;

use anvil_engine::target::ShardError;
use bytes::{BufMut, BytesMut};
use parking_lot::Mutex;
use quinn::{RecvStream, SendStream};
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy_bidirectional_with_sizes, join};
use tokio::net::{UnixListener, UnixStream};
use tokio::task::{AbortHandle, JoinSet};

use super::dial::dial;
use super::link::Link;
use crate::PeerInfo;
use crate::identity::NodeId;
use crate::limits::{BACK_OFF, DATA_BYTES, DIRECT_LINK_KEPT, TUNNEL_BUFFER_BYTES};
use crate::local_node::LocalNode;
use crate::stream::{Outgoing, StreamError, read_data, read_frame};
use crate::wire::{DIRECT_VERSION, Frame};

/// How long a client of a tunnel that cannot be opened has to read the reason.
const REFUSAL_TIMEOUT: Duration = Duration::from_secs(1);

pub(crate) struct DirectLinks {
    local: Arc<LocalNode>,
    links: Mutex<HashMap<NodeId, Arc<tokio::sync::Mutex<Dialled>>>>,
    tunnel: Mutex<Option<Tunnel>>,
}

struct Tunnel {
    path: PathBuf,
    /// Where new connections lead.
    node: Arc<Mutex<PeerInfo>>,
    task: AbortHandle,
}

/// The result of the last attempt to connect to a node.
#[derive(Default)]
struct Dialled {
    link: Weak<Link>,
    failure: Option<(tokio::time::Instant, String)>,
}

impl DirectLinks {
    pub(crate) fn new(local: Arc<LocalNode>) -> Arc<DirectLinks> {
        Arc::new(DirectLinks {
            local,
            links: Mutex::default(),
            tunnel: Mutex::default(),
        })
    }

    pub(crate) async fn call(&self, node: &PeerInfo, message: Vec<u8>) -> Result<Vec<u8>, String> {
        if message.len() > DATA_BYTES {
            return Err(format!("a message of {} bytes", message.len()));
        }
        let link = self.link(node).await?;
        let mut out = Outgoing::default();
        out.frame(&Frame::Call {
            len: message.len() as u32,
        });
        out.data(message.into());
        let (_send, mut receive, Frame::Bytes { len, .. }) = request(&link, out).await? else {
            return Err(StreamError::Unexpected.to_string());
        };
        let answer = read_data(&mut receive, len as usize, &self.local.buffers, |_| {}).await;
        answer.map(Vec::from).map_err(|error| error.to_string())
    }

    pub(crate) fn set_tunnel(
        self: &Arc<Self>,
        tunnel: Option<(&Path, PeerInfo)>,
    ) -> io::Result<()> {
        if let (Some(open), Some((path, node))) = (&*self.tunnel.lock(), &tunnel)
            && open.path == *path
            && open.node.lock().node == node.node
        {
            *open.node.lock() = node.clone();
            return Ok(());
        }
        self.close_tunnel();
        let Some((path, node)) = tunnel else {
            return Ok(());
        };
        let _runtime = self.local.runtime.enter();
        remove_socket(path)?;
        let listener = UnixListener::bind(path)?;
        // The socket's folder decides who may connect. Postgres' own account must, to become a standby.
        std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o777))?;
        let node = Arc::new(Mutex::new(node));
        let task = tokio::spawn(self.clone().accept(listener, node.clone()));
        *self.tunnel.lock() = Some(Tunnel {
            path: path.to_owned(),
            node,
            task: task.abort_handle(),
        });
        Ok(())
    }

    pub(crate) fn close_tunnel(&self) {
        let Some(Tunnel { path, task, .. }) = self.tunnel.lock().take() else {
            return;
        };
        task.abort();
        if let Err(error) = remove_socket(&path) {
            tracing::warn!(%error, "cannot remove the socket of the tunnel to Postgres");
        }
    }

    /// Runs until it is aborted, which also ends the connections.
    async fn accept(self: Arc<Self>, listener: UnixListener, node: Arc<Mutex<PeerInfo>>) {
        let mut connections = JoinSet::new();
        loop {
            match listener.accept().await {
                Ok((client, _)) => {
                    let node = node.lock().clone();
                    drop(connections.spawn(self.clone().forward(client, node)))
                }
                Err(error) => {
                    tracing::warn!(%error, "cannot accept a connection to Postgres");
                    tokio::time::sleep(BACK_OFF.0).await;
                }
            }
            while connections.try_join_next().is_some() {}
        }
    }

    async fn forward(self: Arc<Self>, mut client: UnixStream, node: PeerInfo) {
        let opening = async {
            let link = self.link(&node).await?;
            let mut out = Outgoing::default();
            out.frame(&Frame::Tunnel);
            let (send, receive, _) = request(&link, out).await?;
            Ok::<_, String>((link, join(receive, send)))
        };
        let ended = match opening.await {
            Ok((_link, mut server)) => {
                let bytes = TUNNEL_BUFFER_BYTES;
                let copying = copy_bidirectional_with_sizes(&mut client, &mut server, bytes, bytes);
                copying.await.map(drop)
            }
            Err(why) => {
                let why = format!("node {}, which has the database: {why}", node.node);
                let refusing = tokio::time::timeout(REFUSAL_TIMEOUT, refuse(&mut client, &why));
                refusing.await.unwrap_or_else(|late| Err(late.into()))
            }
        };
        if let Err(error) = ended {
            tracing::debug!(%error, "a connection to Postgres has ended early");
        }
    }

    /// Returns an open connection to the node. Callers that wait for the same attempt share its result.
    async fn link(&self, node: &PeerInfo) -> Result<Arc<Link>, String> {
        let asked = tokio::time::Instant::now();
        let dialled = self.links.lock().entry(node.node).or_default().clone();
        let mut dialled = dialled.lock().await;
        let open = dialled.link.upgrade();
        let link = match open.filter(|link| link.connection.close_reason().is_none()) {
            Some(link) => link,
            None => {
                if let Some((_, why)) = dialled.failure.as_ref().filter(|(at, _)| *at > asked) {
                    return Err(why.clone());
                }
                let link = dial(&self.local, node).await.map_err(|failure| {
                    dialled.failure = Some((tokio::time::Instant::now(), failure.reason.clone()));
                    failure.reason
                });
                Arc::new(link?)
            }
        };
        if link.version < DIRECT_VERSION {
            return Err("it runs an earlier version of Anvil".into());
        }
        dialled.link = Arc::downgrade(&link);
        let kept = link.clone();
        self.local.runtime.spawn(async move {
            tokio::time::sleep(DIRECT_LINK_KEPT).await;
            drop(kept);
        });
        Ok(link)
    }
}

/// Opens a stream, sends `out`, and reads the first frame of the answer.
async fn request(
    link: &Link,
    mut out: Outgoing,
) -> Result<(SendStream, RecvStream, Frame), String> {
    let asking = async {
        let (mut send, mut receive) = link.open().await?;
        out.write(&mut send).await?;
        let answer = read_frame(&mut receive).await?;
        Ok::<_, StreamError>((send, receive, answer.ok_or(StreamError::Aborted)?))
    };
    match asking.await.map_err(|error| error.to_string())? {
        (.., Frame::Done(Err(ShardError::Unreachable(why)))) => Err(why),
        (.., Frame::Done(Err(error))) => Err(error.to_string()),
        answered => Ok(answered),
    }
}

/// Answers as a Postgres that cannot accept connections now (SQLSTATE 57P03), so that the client learns the reason.
async fn refuse(client: &mut UnixStream, why: &str) -> io::Result<()> {
    let fields = format!("SFATAL\0VFATAL\0C57P03\0M{}\0\0", why.replace('\0', " "));
    let mut message = BytesMut::new();
    message.put_u8(b'E');
    message.put_u32(fields.len() as u32 + 4);
    message.put_slice(fields.as_bytes());
    client.write_all(&message).await?;
    client.shutdown().await?;
    // Closing with unread bytes would reset the connection before the client has read the message.
    client.read_to_end(&mut Vec::new()).await.map(drop)
}

fn remove_socket(path: &Path) -> io::Result<()> {
    match std::fs::remove_file(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        other => other,
    }
}
