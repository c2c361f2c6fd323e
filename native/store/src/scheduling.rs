//! Hints to the kernel's scheduler about when a woken thread should run. They matter only while all CPUs are busy, and do
//! not change how much CPU time a thread gets.

/// The shortest time slice that Linux grants an ordinary thread.
const SLICE_NS: u64 = 100_000;

/// Makes the calling thread run as soon as it wakes up, even while all CPUs are busy. Otherwise it may notice the end of an
/// fdatasync up to 4 ms late.
///
/// The function asks for a short time slice: from Linux 6.12 on, such a thread preempts threads with longer slices. Earlier
/// kernels ignore the request. It needs no privilege, and does not increase the thread's share of the CPU.
pub(crate) fn run_at_once() {
    // SAFETY: an all-zero sched_attr is valid (ordinary policy, nice 0).
    let mut attributes: libc::sched_attr = unsafe { std::mem::zeroed() };
    attributes.size = size_of::<libc::sched_attr>() as u32;
    // SAFETY: a plain system call. It reads the nice value of the calling thread, which must not change.
    attributes.sched_nice = unsafe { libc::getpriority(libc::PRIO_PROCESS, 0) };
    attributes.sched_runtime = SLICE_NS;
    // SAFETY: a system call for the calling thread (0). It reads the struct, whose size is set. An error does no harm.
    unsafe {
        libc::syscall(
            libc::SYS_sched_setattr,
            0 as libc::c_long,
            &raw const attributes,
            0 as libc::c_long,
        );
    }
}

/// Makes the calling thread wait for its turn when it wakes up, instead of interrupting the running thread (SCHED_BATCH).
/// The running thread can then queue more work for it first, which saves many context switches. If the operator has chosen
/// another scheduling policy, that policy is kept. The call needs no privilege.
pub fn run_in_turn() {
    // SAFETY: system calls for the calling thread (0), and an all-zero sched_param is valid. An error does no harm.
    unsafe {
        if libc::sched_getscheduler(0) == libc::SCHED_OTHER {
            let parameters: libc::sched_param = std::mem::zeroed();
            libc::sched_setscheduler(0, libc::SCHED_BATCH, &raw const parameters);
        }
    }
}

/// Gives the calling thread the lowest I/O priority. The CPU priority stays normal: commits wait for the index's lock, and
/// the thread that holds it must not wait long for a CPU.
pub(crate) fn read_last() {
    const IOPRIO_WHO_PROCESS: libc::c_long = 1;
    const BEST_EFFORT_LOWEST: libc::c_long = 2 << 13 | 7;
    // SAFETY: a system call without pointers, on the calling thread (0). If it fails, the priority just stays normal.
    unsafe {
        libc::syscall(
            libc::SYS_ioprio_set,
            IOPRIO_WHO_PROCESS,
            0 as libc::c_long,
            BEST_EFFORT_LOWEST,
        );
    }
}
