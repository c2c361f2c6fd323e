//! Merges what quinn sends into larger system calls.
//!
//! quinn hands at most ten packets to its socket at a time, and ends a poll after twenty. With packets of Ethernet, the kernel
//! takes four times as many in one call, at nearly the same cost. The receiver then gets them with one call, too.
//!
//! So each task of quinn runs inside a [`Merging`]. During its poll, [`send`] collects the packets. While quinn has more, the
//! task is polled again at once. What was collected is sent before the poll returns, so no packet waits for a timer.
//!
//! Small packets are the exception: each gets a system call of its own. Virtual links and firewalls see the packets of one call
//! as one large packet. If they drop large packets, then quinn's probes and its fall-back to small packets would be lost too.

use std::cell::RefCell;
use std::future::Future;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Instant;

use quinn::udp::{EcnCodepoint, Transmit};
use quinn::{AsyncTimer, AsyncUdpSocket, Runtime, TokioRuntime, UdpPoller};

use crate::limits::{SEGMENTED_SEND_BYTES, SMALL_PACKET_BYTES};

/// How often a task is polled in a row to collect more packets. After that, other tasks get their turn.
const POLLS_IN_A_ROW: usize = 6;

type Task = Pin<Box<dyn Future<Output = ()> + Send>>;

/// tokio as quinn's runtime, with each task inside a [`Merging`].
#[derive(Debug)]
pub(crate) struct MergingRuntime;

impl Runtime for MergingRuntime {
    fn new_timer(&self, at: Instant) -> Pin<Box<dyn AsyncTimer>> {
        TokioRuntime.new_timer(at)
    }

    fn spawn(&self, task: Task) {
        tokio::spawn(Merging::new(task));
    }

    fn wrap_udp_socket(&self, socket: std::net::UdpSocket) -> io::Result<Arc<dyn AsyncUdpSocket>> {
        TokioRuntime.wrap_udp_socket(socket)
    }

    fn now(&self) -> Instant {
        TokioRuntime.now()
    }
}

thread_local! {
    static COLLECTOR: RefCell<Collector> = RefCell::default();
}

/// Collects the packets that the quinn task on this thread sends, so that they go out in one system call.
#[derive(Default)]
struct Collector {
    /// True while a [`Merging`] task is being polled on this thread. Only then are packets collected.
    is_active: bool,
    /// quinn's last call had several full packets, so more may follow.
    expects_more: bool,
    batch: Option<Batch>,
    /// The memory of the last batch, for the next one.
    spare: Vec<u8>,
}

/// Packets of one size to one address. Only the last may be shorter.
struct Batch {
    socket: Arc<dyn AsyncUdpSocket>,
    destination: SocketAddr,
    ecn: Option<EcnCodepoint>,
    src_ip: Option<IpAddr>,
    packet_bytes: usize,
    contents: Vec<u8>,
}

/// Sends the packets, or adds them to a batch that is sent later. After a WouldBlock error, the caller must retry them.
pub(super) fn send(socket: &Arc<dyn AsyncUdpSocket>, transmit: &Transmit<'_>) -> io::Result<()> {
    COLLECTOR.with_borrow_mut(|collector| {
        collector.expects_more = false;
        let full_packet_bytes = transmit
            .segment_size
            .filter(|bytes| transmit.contents.len().is_multiple_of(*bytes));
        if let Some(batch) = collector
            .batch
            .as_mut()
            .filter(|batch| batch.takes(socket, transmit))
        {
            batch.contents.extend_from_slice(transmit.contents);
            collector.expects_more = full_packet_bytes.is_some();
            return Ok(());
        }
        collector.flush()?;
        if let Some(packet_bytes @ ..=SMALL_PACKET_BYTES) = transmit.segment_size {
            return send_singly(socket, transmit, packet_bytes);
        }
        let has_room = transmit.contents.len() <= SEGMENTED_SEND_BYTES / 2;
        let Some(packet_bytes) = full_packet_bytes.filter(|_| collector.is_active && has_room)
        else {
            return socket.try_send(transmit);
        };
        let mut contents = std::mem::take(&mut collector.spare);
        contents.clear();
        contents.extend_from_slice(transmit.contents);
        collector.batch = Some(Batch {
            socket: socket.clone(),
            destination: transmit.destination,
            ecn: transmit.ecn,
            src_ip: transmit.src_ip,
            packet_bytes,
            contents,
        });
        collector.expects_more = true;
        Ok(())
    })
}

/// After a WouldBlock error, the caller repeats the packets that were already sent. The receiver drops such duplicates.
fn send_singly(
    socket: &Arc<dyn AsyncUdpSocket>,
    transmit: &Transmit<'_>,
    packet_bytes: usize,
) -> io::Result<()> {
    transmit
        .contents
        .chunks(packet_bytes)
        .try_for_each(|contents| {
            socket.try_send(&Transmit {
                contents,
                segment_size: None,
                ..*transmit
            })
        })
}

impl Collector {
    /// Sends the collected packets. If that fails, they are kept for another attempt.
    fn flush(&mut self) -> io::Result<()> {
        self.batch.as_ref().map_or(Ok(()), Batch::send)?;
        if let Some(sent) = self.batch.take() {
            self.spare = sent.contents;
        }
        Ok(())
    }
}

impl Batch {
    /// Whether the packets in `transmit` can join this batch. The kernel splits a batch into packets of one size for one
    /// address, so size and address must match.
    fn takes(&self, socket: &Arc<dyn AsyncUdpSocket>, transmit: &Transmit<'_>) -> bool {
        let bytes = self.contents.len() + transmit.contents.len();
        let has_same_size = match transmit.segment_size {
            Some(packet_bytes) => packet_bytes == self.packet_bytes,
            None => transmit.contents.len() <= self.packet_bytes,
        };
        has_same_size
            && self.contents.len().is_multiple_of(self.packet_bytes)
            && bytes <= SEGMENTED_SEND_BYTES
            && bytes.div_ceil(self.packet_bytes) <= socket.max_transmit_segments()
            && Arc::ptr_eq(&self.socket, socket)
            && (self.destination, self.ecn, self.src_ip)
                == (transmit.destination, transmit.ecn, transmit.src_ip)
    }

    fn send(&self) -> io::Result<()> {
        self.socket.try_send(&Transmit {
            destination: self.destination,
            ecn: self.ecn,
            contents: &self.contents,
            segment_size: Some(self.packet_bytes),
            src_ip: self.src_ip,
        })
    }
}

/// A task of quinn whose packets are merged.
struct Merging {
    /// The wrapped task, or `None` once it has finished.
    task: Option<Task>,
    /// A batch that found the socket's buffer full. The task is not polled until the batch is sent.
    blocked: Option<(Batch, Pin<Box<dyn UdpPoller>>)>,
}

impl Merging {
    fn new(task: Task) -> Merging {
        Merging {
            task: Some(task),
            blocked: None,
        }
    }

    fn poll_task(&mut self, cx: &mut Context<'_>) {
        let _collecting = Collecting::start();
        for _ in 0..POLLS_IN_A_ROW {
            self.task.take_if(|task| task.as_mut().poll(cx).is_ready());
            if !COLLECTOR.with_borrow_mut(|collector| std::mem::take(&mut collector.expects_more)) {
                break;
            }
        }
        let unsent = COLLECTOR
            .with_borrow_mut(|collector| collector.flush().err().and(collector.batch.take()));
        self.blocked = unsent.map(|batch| {
            let poller = batch.socket.clone().create_io_poller();
            (batch, poller)
        });
    }

    fn poll_blocked(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        while let Some((batch, poller)) = &mut self.blocked {
            match ready!(poller.as_mut().poll_writable(cx)).and_then(|()| batch.send()) {
                Ok(()) => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => continue,
                // Drop the packets. QUIC treats them as lost, and sends their data again.
                Err(error) => tracing::debug!(%error, "cannot send packets"),
            }
            self.blocked = None;
        }
        Poll::Ready(())
    }
}

impl Future for Merging {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        ready!(self.poll_blocked(cx));
        self.poll_task(cx);
        ready!(self.poll_blocked(cx));
        if self.task.is_none() {
            Poll::Ready(())
        } else {
            Poll::Pending
        }
    }
}

/// Lets [`send`] collect packets on this thread until it is dropped, which also happens after a panic.
struct Collecting;

impl Collecting {
    fn start() -> Collecting {
        COLLECTOR.with_borrow_mut(|collector| collector.is_active = true);
        Collecting
    }
}

impl Drop for Collecting {
    fn drop(&mut self) {
        COLLECTOR
            .with_borrow_mut(|collector| (collector.is_active, collector.batch) = (false, None));
    }
}

#[cfg(test)]
#[path = "merge_tests.rs"]
mod tests;
