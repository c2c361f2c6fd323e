//! Congestion control: Cubic, with a floor under its window while few packets are lost.
//!
//! An upload moves at the pace of its slowest connection. Its connections share one link and send in bursts, so Cubic
//! leaves some of them a window of a few packets. Acknowledgements come from a process, which may wait milliseconds for a
//! CPU. The link is idle meanwhile. The floor keeps enough bytes in flight to bridge that.
//!
//! The floor begins at zero, grows with bytes that arrive, and shrinks when the loss is more than occasional. So a congested
//! path is left to Cubic.

use std::any::Any;
use std::sync::Arc;
use std::time::Instant;

use quinn::congestion::{Controller, ControllerFactory, Cubic};
use quinn_proto::RttEstimator;

use crate::limits::{FLOOR_BYTES, FLOOR_LOST_BYTES, FLOOR_SAMPLE_BYTES, FLOOR_STEP_BYTES};

pub(crate) struct FlooredCubicFactory;

impl ControllerFactory for FlooredCubicFactory {
    fn build(self: Arc<Self>, now: Instant, mtu: u16) -> Box<dyn Controller> {
        Box::new(FlooredCubic {
            cubic: Cubic::new(Arc::default(), now, mtu),
            floor: Floor::default(),
        })
    }
}

#[derive(Clone)]
struct FlooredCubic {
    cubic: Cubic,
    floor: Floor,
}

impl Controller for FlooredCubic {
    fn on_ack(
        &mut self,
        now: Instant,
        sent: Instant,
        bytes: u64,
        app_limited: bool,
        rtt: &RttEstimator,
    ) {
        self.cubic.on_ack(now, sent, bytes, app_limited, rtt);
        self.floor.acknowledged(bytes);
    }

    fn on_congestion_event(
        &mut self,
        now: Instant,
        sent: Instant,
        is_persistent: bool,
        lost_bytes: u64,
    ) {
        self.cubic
            .on_congestion_event(now, sent, is_persistent, lost_bytes);
        match (is_persistent, lost_bytes) {
            (true, _) => self.floor = Floor::default(),
            // A router has marked a packet (ECN) instead of dropping it.
            (false, 0) => self.floor.shrink(),
            (false, _) => self.floor.lost(lost_bytes),
        }
    }

    fn on_mtu_update(&mut self, mtu: u16) {
        self.cubic.on_mtu_update(mtu);
    }

    fn window(&self) -> u64 {
        self.cubic.window().max(self.floor.bytes)
    }

    fn clone_box(&self) -> Box<dyn Controller> {
        Box::new(self.clone())
    }

    fn initial_window(&self) -> u64 {
        self.cubic.initial_window()
    }

    fn into_any(self: Box<Self>) -> Box<dyn Any> {
        self
    }
}

/// The least window, and what was acknowledged and lost since it last changed.
#[derive(Clone, Default)]
struct Floor {
    bytes: u64,
    acknowledged_bytes: u64,
    lost_bytes: u64,
}

impl Floor {
    fn acknowledged(&mut self, bytes: u64) {
        self.acknowledged_bytes += bytes;
        if self.acknowledged_bytes >= FLOOR_SAMPLE_BYTES {
            self.set((self.bytes + FLOOR_STEP_BYTES).min(FLOOR_BYTES));
        }
    }

    fn lost(&mut self, bytes: u64) {
        self.lost_bytes += bytes;
        if self.lost_bytes >= FLOOR_LOST_BYTES {
            self.shrink();
        }
    }

    fn shrink(&mut self) {
        self.set(self.bytes * 3 / 4);
    }

    fn set(&mut self, bytes: u64) {
        *self = Floor {
            bytes,
            ..Floor::default()
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PACKET_BYTES: u64 = 1452;

    /// Sends 10,000 packets, and loses one of every `period`.
    fn send(floor: &mut Floor, period: u64) {
        for packet in 0..10_000 {
            match packet % period {
                0 => floor.lost(PACKET_BYTES),
                _ => floor.acknowledged(PACKET_BYTES),
            }
        }
    }

    #[test]
    fn the_floor_outlasts_occasional_loss_and_gives_way_to_heavy_loss() {
        let mut floor = Floor::default();
        send(&mut floor, 50);
        assert_eq!(floor.bytes, FLOOR_BYTES);
        send(&mut floor, 10);
        assert!(floor.bytes < PACKET_BYTES, "{}", floor.bytes);
    }

    #[test]
    fn the_window_keeps_its_floor_until_the_congestion_is_persistent() {
        let now = Instant::now();
        let mut controller = FlooredCubic {
            cubic: Cubic::new(Arc::default(), now, PACKET_BYTES as u16),
            floor: Floor::default(),
        };
        assert_eq!(controller.window(), controller.initial_window());
        send(&mut controller.floor, 1000);
        controller.on_congestion_event(now, now, false, PACKET_BYTES);
        assert_eq!(controller.window(), FLOOR_BYTES);
        controller.on_congestion_event(now, now, true, PACKET_BYTES);
        assert_eq!(controller.window(), controller.cubic.window());
    }
}
