//! Joins the TLS records of a download into full TCP segments.
//!
//! uWebSockets.js calls `send` for each record of 16 KiB. With TCP_NODELAY, each call then runs through the whole network
//! stack and wakes the client. Between [`begin_sends`] and [`end_sends`], [`send`] adds MSG_MORE, so the kernel collects the
//! records. It has taken them as before, so nothing is buffered here, and a full socket behaves as always.

use std::cell::Cell;
use std::ffi::{c_int, c_void};

use anvil_engine::Error;
use napi_derive::napi;

use super::imports::replace;

thread_local! {
    static IS_JOINING: Cell<bool> = const { Cell::new(false) };
    /// The socket on which the kernel may wait for more bytes.
    static HELD: Cell<Option<c_int>> = const { Cell::new(None) };
}

pub(super) fn correct() -> Result<(), Error> {
    // SAFETY: the replacement has the signature of the C library's function.
    unsafe { replace(c"send", send as *const ()) }
}

/// What uWebSockets.js sends on this thread may wait in the kernel until `endSends`. Call that before the event loop goes on.
#[napi]
pub fn begin_sends() {
    IS_JOINING.set(true);
}

#[napi]
pub fn end_sends() {
    IS_JOINING.set(false);
    push();
}

unsafe extern "C" fn send(
    socket: c_int,
    buffer: *const c_void,
    length: usize,
    mut flags: c_int,
) -> isize {
    if IS_JOINING.get() {
        if HELD.get() != Some(socket) {
            push();
            HELD.set(Some(socket));
        }
        flags |= libc::MSG_MORE;
    }
    // SAFETY: these are the caller's arguments, with one more flag.
    unsafe { libc::send(socket, buffer, length, flags) }
}

/// Call this before a descriptor is closed, because another socket may get its number.
pub(super) fn closing(descriptor: c_int) {
    if HELD.get() == Some(descriptor) {
        push();
    }
}

/// Sends what waits in the kernel. Setting TCP_NODELAY does that, also if it was set before (tcp(7)).
fn push() {
    let Some(socket) = HELD.take() else { return };
    let on: c_int = 1;
    // SAFETY: the value is an int, as the option wants. If the call fails, the connection is broken and nothing waits.
    unsafe {
        libc::setsockopt(
            socket,
            libc::IPPROTO_TCP,
            libc::TCP_NODELAY,
            (&raw const on).cast(),
            size_of::<c_int>() as libc::socklen_t,
        )
    };
}
