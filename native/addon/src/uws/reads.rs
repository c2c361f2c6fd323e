//! Stands between uWebSockets.js and its sockets, for two reasons.
//!
//! **Pauses.** When a `recv` fills its buffer of 512 KiB, uWebSockets.js reads from the same socket again at once, also if
//! the socket was paused meanwhile. With a fast client, that goes on to the end of the body: all of it comes into memory,
//! and the thread serves nobody else. So [`recv`] never fills the buffer.
//!
//! **HTTP/1.0 and full URLs.** The first bytes of each connection go through [`anvil_head::adapt`].

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ffi::{c_int, c_void};

use anvil_engine::Error;
use anvil_head::{Adapted, adapt};

use super::imports::replace;
use crate::engine::engine;

thread_local! {
    /// The connections whose first request has not been passed on yet, by descriptor, with the bytes that they have sent.
    /// uWebSockets.js accepts, reads and closes a connection on one thread.
    static NEW_CONNECTIONS: RefCell<BTreeMap<c_int, Vec<u8>>> = const { RefCell::new(BTreeMap::new()) };
}

pub(super) fn correct() -> Result<(), Error> {
    // SAFETY: each replacement has the signature of the C library's function.
    unsafe {
        replace(c"close", close as *const ())?;
        replace(c"recv", recv as *const ())?;
        replace(c"accept4", accept4 as *const ())
    }
}

unsafe extern "C" fn accept4(
    listener: c_int,
    address: *mut libc::sockaddr,
    length: *mut libc::socklen_t,
    flags: c_int,
) -> c_int {
    // SAFETY: these are the caller's arguments.
    let socket = unsafe { libc::accept4(listener, address, length, flags) };
    if socket >= 0 {
        keep(socket, Vec::new());
    }
    socket
}

unsafe extern "C" fn close(descriptor: c_int) -> c_int {
    take(descriptor);
    super::sends::closing(descriptor);
    // SAFETY: this is the caller's argument.
    unsafe { libc::close(descriptor) }
}

unsafe extern "C" fn recv(
    socket: c_int,
    buffer: *mut c_void,
    length: usize,
    flags: c_int,
) -> isize {
    let earlier = take(socket);
    // A new connection needs room in the buffer for its earlier bytes, and for the headers that `adapt` adds.
    let room = if earlier.is_some() {
        length / 2
    } else {
        length - 1
    };
    let most = engine().map_or(room, |engine| engine.socket_read_bytes().min(room));
    // SAFETY: these are the caller's arguments, with a smaller length.
    let result = unsafe { libc::recv(socket, buffer, most, flags) };
    let Some(mut received) = earlier else {
        return result;
    };
    let Ok(count @ 1..) = usize::try_from(result) else {
        let errno = std::io::Error::last_os_error().raw_os_error().unwrap_or(0);
        keep(socket, received);
        return if result == 0 { 0 } else { fail(errno) };
    };
    // SAFETY: `recv` has written `count` bytes into the buffer.
    let read = unsafe { std::slice::from_raw_parts(buffer.cast::<u8>(), count) };
    if received.is_empty() && adapt(read) == Adapted::Unchanged {
        return result;
    }
    received.extend_from_slice(read);
    let bytes = match adapt(&received) {
        Adapted::Unchanged => received,
        Adapted::Rewritten(bytes) => bytes,
        Adapted::Incomplete => {
            keep(socket, received);
            return fail(libc::EAGAIN);
        }
    };
    if bytes.len() >= length {
        return fail(libc::EMSGSIZE);
    }
    // SAFETY: the buffer has room for `length` bytes, and `bytes` is a separate allocation.
    unsafe {
        buffer
            .cast::<u8>()
            .copy_from_nonoverlapping(bytes.as_ptr(), bytes.len())
    };
    bytes.len().cast_signed()
}

fn keep(socket: c_int, received: Vec<u8>) {
    NEW_CONNECTIONS.with_borrow_mut(|connections| connections.insert(socket, received));
}

/// Removes a new connection from the table, and returns its bytes. The table may be gone if the thread is ending.
fn take(socket: c_int) -> Option<Vec<u8>> {
    NEW_CONNECTIONS
        .try_with(|connections| connections.borrow_mut().remove(&socket))
        .ok()?
}

fn fail(errno: c_int) -> isize {
    // SAFETY: the C library returns the address of this thread's errno.
    unsafe { *libc::__errno_location() = errno };
    -1
}
