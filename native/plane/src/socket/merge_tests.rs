//! Merged sends against a socket that records what the kernel would send, and whose buffer can be full.

use std::collections::VecDeque;
use std::io::IoSliceMut;
use std::task::Waker;

use parking_lot::Mutex;
use proptest::prelude::*;
use quinn::udp::RecvMeta;

use super::*;

const MOST_PACKETS: usize = 64;

/// A packet and its destination port.
type Packet = (u16, Vec<u8>);

#[derive(Debug, Default)]
struct Recorder {
    calls: Mutex<Vec<Vec<Packet>>>,
    /// For each of the next calls, whether it finds the buffer full.
    full: Mutex<VecDeque<bool>>,
}

/// Is writable at every second poll.
#[derive(Debug)]
struct Poller(bool);

impl UdpPoller for Poller {
    fn poll_writable(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.0 = !self.0;
        if self.0 {
            Poll::Pending
        } else {
            Poll::Ready(Ok(()))
        }
    }
}

impl AsyncUdpSocket for Recorder {
    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        Box::pin(Poller(false))
    }

    fn try_send(&self, transmit: &Transmit<'_>) -> io::Result<()> {
        if self.full.lock().pop_front() == Some(true) {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        let packets = packets_of(transmit);
        assert!(packets.len() <= MOST_PACKETS && transmit.contents.len() <= SEGMENTED_SEND_BYTES);
        self.calls.lock().push(packets);
        Ok(())
    }

    fn poll_recv(
        &self,
        _: &mut Context<'_>,
        _: &mut [IoSliceMut<'_>],
        _: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        Poll::Pending
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn max_transmit_segments(&self) -> usize {
        MOST_PACKETS
    }
}

fn packets_of(transmit: &Transmit<'_>) -> Vec<Packet> {
    let packets = transmit
        .contents
        .chunks(transmit.segment_size.unwrap_or(usize::MAX));
    packets
        .map(|bytes| (transmit.destination.port(), bytes.to_vec()))
        .collect()
}

/// What quinn sends with one call: a port, the size of a packet, and the bytes of all packets.
#[derive(Clone, Debug)]
struct Call(u16, usize, Vec<u8>);

impl Call {
    fn transmit(&self) -> Transmit<'_> {
        Transmit {
            destination: ([127, 0, 0, 1], self.0).into(),
            ecn: None,
            contents: &self.2,
            segment_size: (self.2.len() > self.1).then_some(self.1),
            src_ip: None,
        }
    }
}

/// Runs a task that makes two calls in each poll, as quinn does. Returns the packets of each system call.
fn sent(calls: &[Call], full: Vec<bool>) -> Vec<Vec<Packet>> {
    let recorder = Arc::new(Recorder {
        full: Mutex::new(full.into()),
        ..Recorder::default()
    });
    let socket: Arc<dyn AsyncUdpSocket> = recorder.clone();
    let mut left: VecDeque<Call> = calls.iter().cloned().collect();
    let mut task = Merging::new(Box::pin(std::future::poll_fn(move |_| {
        for _ in 0..2 {
            let Some(call) = left.front() else {
                return Poll::Ready(());
            };
            if send(&socket, &call.transmit()).is_err() {
                break;
            }
            left.pop_front();
        }
        Poll::Pending
    })));
    while Pin::new(&mut task)
        .poll(&mut Context::from_waker(Waker::noop()))
        .is_pending()
    {}
    std::mem::take(&mut recorder.calls.lock())
}

#[test]
fn forty_packets_of_ethernet_take_one_system_call() {
    let calls = vec![Call(1, 1452, vec![7; 14_520]); 12];
    let packets: Vec<usize> = sent(&calls, Vec::new()).iter().map(Vec::len).collect();
    assert_eq!(packets, [40, 40, 40]);
}

#[test]
fn each_small_packet_takes_a_system_call_of_its_own() {
    let calls = vec![Call(1, 1200, vec![7; 2500]); 2];
    let packets: Vec<usize> = sent(&calls, Vec::new()).iter().map(Vec::len).collect();
    assert_eq!(packets, [1; 6]);
}

fn call() -> impl Strategy<Value = Call> {
    let port = prop_oneof![9 => Just(1u16), 1 => Just(2)];
    let size = prop_oneof![6 => Just(1452usize), 2 => Just(1252), 1 => Just(6500)];
    let packets = prop_oneof![3 => Just(10usize), 1 => 1..10usize];
    let short = prop_oneof![4 => Just(0usize), 1 => 0..499usize];
    (port, size, packets, short, any::<u8>()).prop_map(|(port, size, packets, short, byte)| {
        Call(port, size, vec![byte; size * packets - short])
    })
}

proptest! {
    #[test]
    fn each_packet_is_sent_once_and_in_order_also_when_the_socket_is_full(
        calls in proptest::collection::vec(call(), 0..30),
        full in proptest::collection::vec(any::<bool>(), 0..20),
    ) {
        let given: Vec<Packet> = calls.iter().flat_map(|call| packets_of(&call.transmit())).collect();
        prop_assert!(sent(&calls, full).concat() == given);
    }
}
