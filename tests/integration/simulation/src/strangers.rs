//! Other people, who create objects with the names that configurations use.

use crate::dice::Dice;
use crate::thing::Facts;
use crate::things::Things;
use std::time::Duration;

/// Simulates other users (strangers), and holds the objects that they are about to create.
pub(crate) struct Strangers {
    dice: Dice,
    /// Whether they create any objects in this simulation.
    active: bool,
    visits: Vec<Visit>,
}

struct Visit {
    at: Duration,
    facts: Facts,
    /// Whether the stranger first deletes an object of that name that no create has reported.
    recreates: bool,
}

impl Strangers {
    pub(crate) fn new(dice: Dice) -> Self {
        Self { dice, active: false, visits: Vec::new() }
    }

    pub(crate) fn start(&mut self) {
        self.active = true;
    }

    pub(crate) fn stop(&mut self) {
        self.active = false;
        self.visits.clear();
    }

    /// A saved plan will create this object. Somebody may take its name before the apply.
    pub(crate) fn before_apply(&mut self, planned: &Facts, now: Duration) {
        if self.active && self.dice.happens(80) {
            let delay = self.dice.time(Duration::from_secs(3));
            self.schedule(planned, now + delay);
        }
    }

    /// An apply is about to create this object. Somebody may take its name during the call, or
    /// after it.
    pub(crate) fn around_create(&mut self, planned: &Facts, now: Duration) {
        if self.active && self.dice.happens(600) {
            let delay = match self.dice.below(5) {
                0 | 1 => self.dice.time(Duration::from_millis(300)),
                2 => self.dice.time(Duration::from_secs(25)),
                _ => Duration::from_mins(15) + self.dice.time(Duration::from_mins(10)),
            };
            self.schedule(planned, now + delay);
        }
        // Another user cleans up after an interrupted apply and creates an identical object. Only
        // its creation time differs.
        if self.active && self.dice.happens(500) {
            let at = now + Duration::from_mins(11) + self.dice.time(Duration::from_mins(10));
            self.add(Visit { at, facts: planned.clone(), recreates: true });
        }
    }

    fn add(&mut self, visit: Visit) {
        self.visits.push(visit);
        self.visits.sort_by_key(|visit| visit.at);
    }

    fn schedule(&mut self, planned: &Facts, at: Duration) {
        let mut facts = planned.clone();
        let theirs = Some("theirs".to_owned());
        match self.dice.below(9) {
            0 | 1 => facts.value = theirs,
            2 => facts.place = theirs,
            3 => facts.link = theirs,
            4 => facts.value = None,
            _ => {}
        }
        let recreates = self.dice.happens(400);
        self.add(Visit { at, facts, recreates });
    }

    /// Creates the objects that are due and whose names are free. Returns lines for the trace.
    pub(crate) fn act(&mut self, things: &mut Things, now: Duration) -> Vec<String> {
        let due = self.visits.partition_point(|visit| visit.at <= now);
        let mut lines = Vec::new();
        for Visit { at, facts, recreates } in self.visits.drain(..due) {
            if let Some(id) = things.named(&facts.label).map(|thing| thing.facts.id.clone()) {
                if !recreates || !things.ownership.is_unreported(&id) {
                    continue;
                }
                things.delete_by_hand(&id);
                lines.push(format!("a stranger deletes {id}"));
            }
            let created = things.create_foreign(facts, at);
            lines.push(format!("a stranger has created {created:?} at {} s", at.as_secs_f64()));
        }
        lines
    }
}
