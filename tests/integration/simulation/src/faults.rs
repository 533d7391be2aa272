//! The faults that are injected, and their rates.

use crate::breakage::Breakage;
use crate::dice::Dice;
use crate::focus::Focus;

/// The probability of each fault, per 1000 opportunities.
#[derive(Clone, Copy, Debug)]
pub struct Faults {
    /// A read from the store or a provider fails.
    pub read_fails: u32,
    /// A write never arrives, and its sender gets no response.
    pub request_lost: u32,
    /// A write takes effect, but its sender gets no response.
    pub answer_lost: u32,
    /// A write arrives long after its sender has given up on it.
    pub write_delayed: u32,
    /// A write arrives twice.
    pub write_repeated: u32,
    /// The provider dies during a create, update or delete.
    pub call_dies: u32,
    /// A provider call takes effect late.
    pub call_delayed: u32,
    /// The provider refuses a change, or fails halfway through it.
    pub call_fails: u32,
    /// A create whose object can be looked up by name makes the object, and then fails without an
    /// id.
    pub call_fails_without_id: u32,
    /// A provider call takes a long time.
    pub call_slow: u32,
    /// A process is killed. The rate is per scheduler step.
    pub killed: u32,
    /// A process is killed just after it has recorded the start of a call, or during the call. The
    /// rate is per call.
    pub killed_at_call: u32,
    /// A process is suspended. The rate is per scheduler step.
    pub suspended: u32,
    /// A process is suspended just after it has recorded the start of a call, or during the call.
    /// The rate is per call.
    pub suspended_at_call: u32,
    /// A remote object is changed by hand. The rate is per scheduler step.
    pub by_hand: u32,
    breakage: Option<Breakage>,
}

impl Faults {
    /// No faults, apart from the deliberate bug in `breakage`.
    #[must_use]
    pub fn none(breakage: Option<Breakage>) -> Self {
        Self {
            read_fails: 0,
            request_lost: 0,
            answer_lost: 0,
            write_delayed: 0,
            write_repeated: 0,
            call_dies: 0,
            call_delayed: 0,
            call_fails: 0,
            call_fails_without_id: 0,
            call_slow: 0,
            killed: 0,
            killed_at_call: 0,
            suspended: 0,
            suspended_at_call: 0,
            by_hand: 0,
            breakage,
        }
    }

    /// Random rates for one simulation. Each fault happens never, seldom or often, and those that
    /// `focus` needs more often still.
    #[must_use]
    pub fn rolled(dice: &mut Dice, focus: Focus, breakage: Option<Breakage>) -> Self {
        let mut rate = |seldom: u32, often: u32| match dice.below(5) {
            0 | 1 => 0,
            2 | 3 => seldom,
            _ => often,
        };
        let rolled = Self {
            read_fails: rate(2, 10),
            request_lost: rate(5, 40),
            answer_lost: rate(10, 80),
            write_delayed: rate(5, 40),
            write_repeated: rate(10, 80),
            call_dies: rate(20, 150),
            call_delayed: rate(100, 500),
            call_fails: rate(50, 250),
            call_fails_without_id: 0,
            call_slow: rate(100, 500),
            killed: rate(2, 8),
            killed_at_call: 0,
            suspended: rate(2, 8),
            suspended_at_call: rate(5, 20),
            by_hand: rate(1, 4),
            breakage,
        };
        let none = Self::none(breakage);
        match focus {
            Focus::Everything => rolled,
            Focus::Contention => Self {
                call_delayed: rate(400, 900),
                killed: rate(2, 10),
                suspended: rate(5, 20),
                suspended_at_call: rate(50, 200),
                ..none
            },
            Focus::Creates => Self { call_dies: 200, killed: rate(2, 8), ..none },
            Focus::Links => Self { call_delayed: rate(200, 600), ..none },
            Focus::Names => Self {
                read_fails: rate(5, 20),
                call_dies: rate(50, 200),
                call_delayed: 300,
                call_fails_without_id: 150,
                call_slow: 700,
                killed_at_call: 200,
                ..if dice.happens(300) { rolled } else { none }
            },
        }
    }

    /// The deliberate bug, if any.
    #[must_use]
    pub fn breakage(&self) -> Option<Breakage> {
        self.breakage
    }
}
