//! Compiles a regular expression into steps. They match characters rather than bytes, so that a
//! large class such as `\pL` costs one step each time that it is repeated.

use super::syntax::PatternError;
use super::tree::{Anchor, Kind, Node, Repetition, Tree};
use regex_syntax::hir::ClassUnicode;

/// Go's own limit is somewhat lower.
const MAX_STEPS: usize = 1 << 22;

#[derive(Clone, Copy)]
pub(super) enum Step {
    Accept,
    Class {
        class: usize,
        next: usize,
    },
    Anchor {
        anchor: Anchor,
        next: usize,
    },
    /// Notes the position. Group `n` starts in slot `2n` and ends in the slot after that.
    Save {
        slot: usize,
        next: usize,
    },
    /// Continues with `first`, and with `second` if that fails. Forks are numbered from zero.
    Fork {
        number: usize,
        first: usize,
        second: usize,
    },
}

pub(super) struct Program {
    pub(super) steps: Vec<Step>,
    pub(super) start: usize,
    pub(super) forks: usize,
    pub(super) classes: Vec<ClassUnicode>,
    pub(super) groups: Vec<Option<String>>,
    /// The text that every match starts with.
    prefix: String,
    /// Whether a match can start only at the start of the text.
    is_anchored: bool,
}

impl Program {
    pub(super) fn new(Tree { root, classes, groups }: Tree) -> Result<Program, PatternError> {
        let mut program = Program {
            steps: vec![Step::Accept],
            start: 0,
            forks: 0,
            classes,
            groups,
            prefix: String::new(),
            is_anchored: false,
        };
        program.start = program.compile(&root, 0)?;
        program.find_prefix();
        Ok(program)
    }

    /// Follows the steps that every match takes, up to the first choice.
    fn find_prefix(&mut self) {
        let mut step = self.start;
        loop {
            step = match self.steps[step] {
                Step::Class { class, next } => match self.classes[class].ranges() {
                    [only] if only.start() == only.end() => {
                        self.prefix.push(only.start());
                        next
                    }
                    _ => return,
                },
                Step::Anchor { anchor, next } => {
                    self.is_anchored |= matches!(anchor, Anchor::TextStart);
                    next
                }
                Step::Save { next, .. } => next,
                Step::Accept | Step::Fork { .. } => return,
            };
        }
    }

    /// The first position at or after the byte `from` where a match may start.
    pub(super) fn next_start(&self, text: &str, from: usize) -> Option<usize> {
        let from = (from..=text.len()).find(|at| text.is_char_boundary(*at))?;
        if self.is_anchored {
            (from == 0).then_some(0)
        } else if self.prefix.is_empty() {
            Some(from)
        } else {
            text[from..].find(self.prefix.as_str()).map(|at| from + at)
        }
    }

    /// The approximate size in memory.
    pub(super) fn bytes(&self) -> usize {
        let classes =
            self.classes.iter().map(|class| size_of_val(class) + size_of_val(class.ranges()));
        size_of::<Program>() + size_of_val(self.steps.as_slice()) + classes.sum::<usize>()
    }

    fn add(&mut self, step: Step) -> Result<usize, PatternError> {
        if self.steps.len() == MAX_STEPS {
            return Err(PatternError::TooLarge);
        }
        self.steps.push(step);
        Ok(self.steps.len() - 1)
    }

    fn fork(&mut self, first: usize, second: usize) -> Step {
        self.forks += 1;
        Step::Fork { number: self.forks - 1, first, second }
    }

    /// Adds the steps that match `node` and continue with `next`. Returns the first of them.
    fn compile(&mut self, node: &Node, next: usize) -> Result<usize, PatternError> {
        stacker::maybe_grow(64 << 10, 1 << 20, || match &node.kind {
            Kind::Class(class) => self.add(Step::Class { class: *class, next }),
            Kind::Anchor(anchor) => self.add(Step::Anchor { anchor: *anchor, next }),
            Kind::Capture(group, inner) => {
                let end = self.add(Step::Save { slot: 2 * group + 1, next })?;
                let next = self.compile(inner, end)?;
                self.add(Step::Save { slot: 2 * group, next })
            }
            Kind::Repeat(repetition, inner) => self.repeat(*repetition, inner, next),
            Kind::Sequence(nodes) => {
                nodes.iter().try_rfold(next, |next, node| self.compile(node, next))
            }
            Kind::Choice(nodes) => {
                let Some((head, others)) = nodes.split_first() else { return Ok(next) };
                others.iter().try_fold(self.compile(head, next)?, |earlier, node| {
                    let later = self.compile(node, next)?;
                    let fork = self.fork(earlier, later);
                    self.add(fork)
                })
            }
        })
    }

    /// The shape of these steps decides which groups an empty repetition sets, so it is Go's.
    fn repeat(
        &mut self,
        repetition: Repetition,
        node: &Node,
        next: usize,
    ) -> Result<usize, PatternError> {
        let Repetition { min, max, is_greedy } = repetition;
        if matches!((min, max), (0 | 1, None | Some(1)))
            && matches!(node.kind, Kind::Repeat(inner, _) if inner == repetition)
        {
            return self.compile(node, next);
        }
        let optional = |program: &mut Program, body| {
            if is_greedy { program.fork(body, next) } else { program.fork(next, body) }
        };
        let mut start = next;
        let mut required = min;
        if let Some(max) = max {
            for _ in min..max {
                let body = self.compile(node, start)?;
                let fork = optional(self, body);
                start = self.add(fork)?;
            }
        } else {
            // This step is replaced once the body, which leads back to it, has been added.
            start = self.add(Step::Accept)?;
            let body = self.compile(node, start)?;
            self.steps[start] = optional(self, body);
            if min > 0 {
                start = body;
                required = min - 1;
            } else if node.may_be_empty {
                let fork = optional(self, body);
                start = self.add(fork)?;
            }
        }
        (0..required).try_fold(start, |next, _| self.compile(node, next))
    }
}
