//! Kills an apply with `kill -9`: after each write to the store, and after each provider call
//! before its response arrives.

use crate::estate::Estate;
use crate::soak;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

/// How many applies run at once. Each spends most of its time waiting for processes.
const THREADS: usize = 4;

/// The point at which `plumb` is killed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Death {
    /// After this many writes to the store.
    Write(usize),
    /// After this many provider calls, before the last one responds.
    Call(usize),
}

/// Kills the apply at successive points until it finishes first, and checks the result each time. A
/// soak test tries every point, and a normal run every third. Returns the last point that was
/// reached. `settled` has a plan in `plan.bin`.
pub(crate) fn die_everywhere(
    settled: &Estate,
    parallelism: usize,
    environment: &[(&str, &str)],
    point: fn(usize) -> Death,
    check: impl Fn(Death, &Estate) + Sync,
) -> usize {
    let before = settled.calls().iter().filter(|call| call.phase != "started").count();
    let parallelism = format!("-parallelism={parallelism}");
    let next = AtomicUsize::new(1);
    let over = AtomicBool::new(false);
    let last = AtomicUsize::new(0);
    let work = || {
        while !over.load(Ordering::SeqCst) {
            let number = next.fetch_add(soak::or(1, 3), Ordering::SeqCst);
            let death = point(number);
            let estate = settled.copy();
            let (variable, number) = match death {
                Death::Write(number) => ("PLUMB_TEST_KILL_AFTER_WRITE", number),
                Death::Call(number) => ("TEST_PROVIDER_KILL_PARENT_AFTER", before + number),
            };
            let text = number.to_string();
            let environment = [environment, &[(variable, text.as_str())]].concat();
            let output = estate.run_with(&["apply", &parallelism, "plan.bin"], &environment);
            if output.was_killed() {
                estate.assert_no_process_is_left();
                check(death, &estate);
                last.fetch_max(number, Ordering::SeqCst);
            } else {
                assert_eq!(output.status.code(), Some(0), "{death:?} {}", output.printed());
                over.store(true, Ordering::SeqCst);
            }
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..THREADS {
            scope.spawn(work);
        }
    });
    last.into_inner()
}

/// A copy of an estate whose apply of `plan.bin` was killed after it created an object, and before
/// it recorded the result.
pub(crate) fn die_after_a_create(planned: &Estate, environment: &[(&str, &str)]) -> Estate {
    let die = |calls: usize| {
        let estate = planned.copy();
        let death = [("TEST_PROVIDER_KILL_PARENT_AFTER", &*calls.to_string())];
        let output = estate.run_with(&["apply", "plan.bin"], &[environment, &death].concat());
        assert!(output.was_killed(), "no death after the create: {}", output.printed());
        estate.assert_no_process_is_left();
        estate
    };
    let so_far = planned.calls().iter().filter(|call| call.phase != "started").count();
    let mut deaths = (so_far + 1..).map(die);
    deaths.find(|estate| estate.things().len() > planned.things().len()).unwrap()
}
