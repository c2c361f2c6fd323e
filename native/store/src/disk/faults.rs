//! Injects faults into the system calls of a real drive, for tests: calls that hang, fail or panic.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use parking_lot::{Condvar, Mutex};

/// Called with the name and path of each system call before it runs.
type Fault = Arc<dyn Fn(&str, &str) -> io::Result<()> + Send + Sync>;

#[derive(Default)]
pub struct Faults(Mutex<Option<Fault>>);

impl Faults {
    /// Runs `fault` before each system call. It may return an error, panic or wait.
    pub fn inject(&self, fault: impl Fn(&str, &str) -> io::Result<()> + Send + Sync + 'static) {
        *self.0.lock() = Some(Arc::new(fault));
    }

    /// Makes the calls that `hangs` selects wait until the gate is opened or dropped.
    pub fn hang(&self, hangs: impl Fn(&str, &str) -> bool + Send + Sync + 'static) -> Gate {
        let gate = Gate(Arc::default());
        let closed = gate.0.clone();
        self.inject(move |call, path| {
            if hangs(call, path) {
                closed.pass();
            }
            Ok(())
        });
        gate
    }

    pub fn clear(&self) {
        *self.0.lock() = None;
    }

    pub(super) fn before_call(&self, call: &str, path: &str) -> io::Result<()> {
        let fault = self.0.lock().clone();
        fault.map_or(Ok(()), |fault| fault(call, path))
    }
}

/// Holds system calls back. It opens when it is dropped. Otherwise a test that fails would never end, because closing a
/// drive waits for its threads.
pub struct Gate(Arc<Passage>);

#[derive(Default)]
struct Passage {
    open: Mutex<bool>,
    opened: Condvar,
    reached: AtomicBool,
}

impl Gate {
    pub fn open(&self) {
        *self.0.open.lock() = true;
        self.0.opened.notify_all();
    }

    /// Whether a call has come to the gate.
    pub fn is_reached(&self) -> bool {
        self.0.reached.load(Relaxed)
    }
}

impl Drop for Gate {
    fn drop(&mut self) {
        self.open();
    }
}

impl Passage {
    fn pass(&self) {
        self.reached.store(true, Relaxed);
        self.opened.wait_while(&mut self.open.lock(), |open| !*open);
    }
}
