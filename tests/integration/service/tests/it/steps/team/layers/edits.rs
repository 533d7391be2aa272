//! The pushes of the team.

use super::World;
use super::content::{Change, Content, Defect, Module, Push};
use super::variant::{APP, Estate, LAYERS, PRODUCTION, STAGING};
use engine_model::environment::clock::Clock;

/// How long a passing failure lasts, in seconds.
pub(super) const PASSING_FAILURE: i64 = 10 * 60;

impl World {
    fn head_content(&self) -> Content {
        self.oracle.content(self.oracle.head()).clone()
    }

    /// The modules that one push changes.
    fn choose_modules(&self) -> Vec<Module> {
        let count = self.one_of(&[1, 1, 2, 2, 2, 3]).unwrap();
        let layers = self.shuffled(Vec::from_iter(0..LAYERS.len()));
        let scope = self.service.pick(8);
        let mut modules = Vec::new();
        for layer in layers.into_iter().take(count) {
            let staging = Module::Root(Estate { stage: STAGING, layer });
            let production = Module::Root(Estate { stage: PRODUCTION, layer });
            match scope {
                0..3 => modules.push(Module::Shared(layer)),
                _ if self.variant.stages == 1 => modules.push(staging),
                3 | 4 => modules.extend([staging, production]),
                5 => modules.push(staging),
                6 => modules.push(production),
                _ => modules.push(if self.one_in(2) { staging } else { production }),
            }
        }
        modules
    }

    fn choose_defect(&self, module: Module) -> Defect {
        match self.service.pick(8) {
            0 => Defect::Syntax,
            1 | 2 => Defect::FailsUntil(self.service.clock.seconds() + PASSING_FAILURE),
            3 | 4 if module.layer() != APP => Defect::FailsReaders,
            5 => Defect::FailsPlan,
            _ => Defect::FailsApply,
        }
    }

    pub(super) fn push_change(&mut self, has_defect: bool) {
        self.push_to(self.choose_modules(), has_defect);
    }

    pub(super) fn push_to(&mut self, modules: Vec<Module>, has_defect: bool) {
        let push = self.oracle.head() + 1;
        let defective = if has_defect { self.one_of(&modules) } else { None };
        let mut content = self.head_content();
        let mut parts = Vec::new();
        for module in modules {
            let is_in_output = module.layer() != APP && !self.one_in(3);
            let mut part = format!("{module:?}");
            if is_in_output {
                part += " and its output";
            }
            let mut change = Change { is_in_output, defect: None };
            if defective == Some(module) {
                let defect = self.choose_defect(module);
                part += &format!(" with {defect:?}");
                change.defect = Some(defect);
            }
            content.changes.insert((push, module), change);
            parts.push(part);
        }
        self.push(content, &format!("changes {}", parts.join(", ")));
    }

    pub(super) fn push_readme(&mut self) {
        let mut content = self.head_content();
        content.readme += 1;
        self.push(content, "edits the README");
        self.oracle.count("edits of the README");
    }

    /// Repairs these changes. The fix is also a change of its own.
    pub(super) fn push_fix(&mut self, broken: &[(Push, Module)]) {
        let fix = self.oracle.head() + 1;
        let mut content = self.head_content();
        for (push, module) in broken.iter().copied() {
            content.changes.get_mut(&(push, module)).unwrap().defect = None;
            content.changes.insert((fix, module), Change::default());
        }
        self.push(content, &format!("fixes {broken:?}"));
        self.oracle.count("fixes");
    }

    /// Reverts a broken push or else the newest, as a whole or in part.
    pub(super) fn push_revert(&mut self) {
        let before = self.head_content();
        let newest = before.changes.keys().next_back().copied();
        let Some((push, module)) = self.one_of(&before.broken()).or(newest) else { return };
        let mut content = before.clone();
        content
            .changes
            .retain(|(other, module), _| *other != push || module.is_used_in(PRODUCTION));
        let is_for_both = content.changes.keys().any(|(other, _)| *other == push);
        if content != before && is_for_both && !self.one_in(3) {
            self.oracle.count("reverts for staging alone");
            return self.push(content, &format!("reverts push {push} for staging"));
        }
        let mut content = before;
        if self.one_in(3) {
            content.changes.remove(&(push, module));
            self.push(content, &format!("reverts push {push} in {module:?}"));
        } else {
            content.changes.retain(|(other, _), _| *other != push);
            self.push(content, &format!("reverts push {push}"));
        }
        self.oracle.count("reverts");
    }
}
