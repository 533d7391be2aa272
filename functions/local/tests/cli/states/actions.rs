//! The course of a story: how the first estate begins, and the actions that follow.

use super::backends::Backend;
use super::changes::Former;
use super::checkouts::{Checkout, WITH_HISTORY};
use super::story::{Estate, Known, Phase, Repository, Store, Story, Tables};
use super::{Fault, GATE, LENGTH, Verdict, files, require};
use crate::scene::flat;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Action {
    Apply,
    Run,
    TerraformApply,
    /// Terraform applies a commit that Plumbline has applied.
    ForgottenJob,
    Migrate,
    MigrateAll,
    GoBack,
    Read,
    DeleteWorkspace,
    CopyDirectory,
    /// Adds an estate to another's directory, with a copy of its settings.
    CopySettings,
    SecondRepository,
    RenameEstate,
    RenameDirectory,
    RenameEstateAndDirectory,
    /// Renames an estate, and gives its former name to a new one.
    ReuseName,
    /// Adds and applies two estates, each on a branch that lacks the other.
    AddOnTwoBranches,
    MistypeKey,
    MoveState,
    ChangeStore,
    MoveToAnotherRepository,
}

/// The seeds take these in turn as their first action, so that the gate's few seeds differ.
/// The length has no factor in common with the cycle of backends.
const ACTIONS: [Action; 33] = [
    Action::Run,
    Action::Run,
    Action::Run,
    Action::SecondRepository,
    Action::RenameEstate,
    Action::MoveState,
    Action::ChangeStore,
    Action::MistypeKey,
    Action::Read,
    Action::ForgottenJob,
    Action::GoBack,
    Action::MigrateAll,
    Action::DeleteWorkspace,
    Action::RenameDirectory,
    Action::CopySettings,
    Action::Run,
    Action::TerraformApply,
    Action::CopyDirectory,
    Action::MoveToAnotherRepository,
    Action::CopyDirectory,
    Action::Migrate,
    Action::SecondRepository,
    Action::ChangeStore,
    Action::MoveState,
    Action::Apply,
    Action::DeleteWorkspace,
    Action::GoBack,
    Action::ReuseName,
    Action::AddOnTwoBranches,
    Action::RenameEstateAndDirectory,
    Action::AddOnTwoBranches,
    Action::Apply,
    Action::ForgottenJob,
];

impl Story {
    pub(super) fn play(&mut self, seed: u64) -> Verdict {
        let mut action = ACTIONS[usize::try_from(seed).unwrap() % ACTIONS.len()];
        self.begin(action)?;
        let length = if GATE.contains(&seed) { LENGTH / 2 } else { LENGTH };
        while self.step() < length {
            self.current = self.dice.below(self.estates.len());
            if self.allows(action) {
                self.actions.push(action);
                self.record_line(format!(
                    "# {action:?}: {} in {}",
                    self.estate().name,
                    self.root().display()
                ));
                self.take(action)?;
                self.go_home();
            }
            action = self.dice.pick(&ACTIONS);
        }
        for index in 0..self.estates.len() {
            self.current = index;
            self.record_line(format!("# Last check in {}", self.root().display()));
            self.check_output()?;
        }
        Ok(())
    }

    fn begin(&mut self, first: Action) -> Verdict {
        let kind = if matches!(self.backend, Backend::Absent) {
            "absent"
        } else {
            self.backend.common().0
        };
        self.record_line(format!(
            "# Backend {kind}, workspace {}, tables {:?}",
            self.workspace, self.tables
        ));
        if self.defines_workspace {
            self.record_line("# plumb.toml names the workspace");
        }
        self.create_repository();
        if !self.backend.holds_states() {
            return self.apply_first();
        }
        let is_old = self.dice.one_in(3);
        if !is_old && self.dice.one_in(2) {
            self.leave_empty_state();
        }
        if self.dice.one_in(2)
            || matches!(first, Action::Run | Action::TerraformApply | Action::ForgottenJob)
        {
            self.terraform_apply()?;
            // Next to a state in S3, the backend alone selects the records, as in Terraform.
            let is_unchecked =
                matches!((&self.backend, self.repository().store), (Backend::S3(_), Store::Unset));
            if self.must_select_workspace() && !is_unchecked {
                self.forget_workspace()?;
            }
        } else {
            if !is_old {
                self.go_to_records();
            }
            self.apply_first()?;
            self.go_home();
        }
        if is_old {
            self.establish(Known::Nothing)?;
            self.make_records_old();
        }
        Ok(())
    }

    fn apply_first(&mut self) -> Verdict {
        if self.dice.one_in(2) {
            self.work(&["init", "-new-estate"])?;
        }
        self.apply()
    }

    fn forget_workspace(&mut self) -> Verdict {
        self.record_line("terraform workspace select default");
        files::remove(&self.directory().join(".terraform"));
        self.former = Some(Former::Workspace);
        self.attempt(self.dice.pick(&[&["init"][..], &["migrate"], &["migrate", "-all"]]))?;
        self.apply()
    }

    fn allows(&self, action: Action) -> bool {
        let has_tables = self.tables != Tables::Absent;
        match action {
            Action::Apply | Action::CopyDirectory | Action::RenameDirectory => true,
            Action::CopySettings => self.tables == Tables::WithKeys,
            Action::RenameEstate | Action::RenameEstateAndDirectory => has_tables,
            Action::ReuseName | Action::AddOnTwoBranches => {
                has_tables && self.backend.holds_states()
            }
            _ if !self.backend.holds_states() => false,
            Action::Run => self.can_use_service(),
            Action::TerraformApply => self.estate().phase != Phase::BeganInPlumbline,
            Action::ForgottenJob => {
                self.estate().phase != Phase::BeganInPlumbline
                    && (!self.backend.is_in_checkout() || self.ignores_states)
            }
            Action::MigrateAll => has_tables && !self.must_select_workspace(),
            Action::ChangeStore => has_tables,
            Action::DeleteWorkspace => self.backend.has_workspaces() && !self.defines_workspace,
            Action::MistypeKey | Action::MoveState => !matches!(self.backend, Backend::Absent),
            Action::Migrate
            | Action::GoBack
            | Action::Read
            | Action::SecondRepository
            | Action::MoveToAnotherRepository => true,
        }
    }

    fn take(&mut self, action: Action) -> Verdict {
        match action {
            Action::Apply => {
                self.go_anywhere();
                self.apply()
            }
            Action::Run => self.run_in_service(),
            Action::TerraformApply => {
                self.establish(Known::Nothing)?;
                self.terraform_apply()?;
                self.reconcile()
            }
            Action::ForgottenJob => self.forget_job(),
            Action::Migrate => {
                if !self.ignores_states {
                    self.go_anywhere();
                }
                self.migrate()
            }
            Action::MigrateAll => self.migrate_all(),
            Action::GoBack => self.go_back(),
            Action::Read => self.read(),
            Action::DeleteWorkspace => self.delete_workspace(),
            Action::CopyDirectory => self.copy(format!("copy{}", self.step())),
            Action::CopySettings => self.copy(self.estate().directory.clone()),
            Action::SecondRepository => self.add_repository(),
            Action::RenameEstate => self.rename_estate(),
            Action::RenameDirectory => self.rename_directory(),
            Action::RenameEstateAndDirectory => self.rename_estate_and_directory(),
            Action::ReuseName => self.reuse_name(),
            Action::AddOnTwoBranches => self.add_on_two_branches(),
            Action::MistypeKey => self.mistype_key(),
            Action::MoveState => self.move_state(),
            Action::ChangeStore => self.change_store(),
            Action::MoveToAnotherRepository => self.move_to_another_repository(),
        }
    }

    fn forget_job(&mut self) -> Verdict {
        self.establish(Known::Nothing)?;
        if self.estate().is_old {
            self.apply()?;
            self.migrate()?;
        } else {
            self.go_to_state();
            self.apply()?;
        }
        self.run_forgotten_job()?;
        self.apply()?;
        self.check_pointer()
    }

    pub(super) fn migrate(&mut self) -> Verdict {
        self.work(&["migrate"])?;
        let estate = self.estate_mut();
        estate.is_old = false;
        estate.known = estate.known.max(Known::State);
        if estate.phase == Phase::InTerraform {
            estate.phase = Phase::Migrated;
        }
        self.check_pointer()?;
        self.terraform_plan()?;
        self.check_output()
    }

    fn migrate_all(&mut self) -> Verdict {
        self.go_to_state();
        self.for_each_member(Story::catch_up)?;
        self.succeed(&["migrate", "-all"])?;
        // An estate that went back is skipped, and needs its own command.
        let may_skip = self.actions.contains(&Action::GoBack);
        self.for_each_member(|story| {
            if story.estate().phase == Phase::InTerraform {
                if may_skip {
                    return story.migrate();
                }
                story.estate_mut().phase = Phase::Migrated;
                story.check_pointer()?;
            }
            story.check_output()
        })
    }

    fn go_back(&mut self) -> Verdict {
        const BACK: [&str; 2] = ["migrate", "-back"];
        if !self.estate().has_records() {
            require(self.attempt(&BACK)?.code == 1, Fault::WrongMessage)?;
            self.apply()?;
        }
        if !self.ignores_states {
            self.go_anywhere();
        }
        if self.has_private_records() && self.checkout != Checkout::Home {
            require(self.attempt(&BACK)?.code == 1, Fault::WrongMessage)?;
            self.go_home();
        }
        let resume_terraform = |story: &mut Story| {
            story.estate_mut().phase = Phase::InTerraform;
            story.estate_mut().known = Known::Nothing;
            story.check_pointer()?;
            story.terraform_apply()
        };
        if self.allows(Action::MigrateAll) && self.dice.one_in(4) {
            self.for_each_member(Story::catch_up)?;
            self.for_each_member(Story::take_state_out_of_git)?;
            self.succeed(&["migrate", "-all", "-back"])?;
            return self.for_each_member(resume_terraform);
        }
        self.take_state_out_of_git()?;
        self.work(&BACK)?;
        resume_terraform(self)
    }

    /// Goes back into a tracked file, which must be refused, and runs the advised command.
    fn take_state_out_of_git(&mut self) -> Verdict {
        if !self.estate().has_records() || self.objects_in_git().is_none() {
            return Ok(());
        }
        self.catch_up()?;
        let refusal = flat(&self.attempt(&["migrate", "-back"])?.stderr);
        let command = refusal.split('`').find_map(|part| part.strip_prefix("git "));
        let command = command.ok_or(Fault::NoAdvice)?;
        self.record_line(format!("git {command}"));
        files::git(&self.directory(), &Vec::from_iter(command.split(' ')));
        Ok(())
    }

    /// Plans a configuration that reads the estate through `terraform_remote_state`.
    fn read(&mut self) -> Verdict {
        if !self.ignores_states {
            self.go_anywhere();
        }
        let (kind, common) = self.backend.common();
        let own = if matches!(self.backend, Backend::Absent) {
            let path = format!("../{}/terraform.tfstate", self.estate().directory);
            format!("path = {path:?}\nworkspace_dir = \"{path}.d\"\n")
        } else {
            self.backend.settings(self.estate().key).concat()
        };
        let main = format!(
            "data \"terraform_remote_state\" \"it\" {{\nbackend = {kind:?}\nworkspace = {:?}\nconfig = {{\n{common}{own}}}\n}}\n\
             output \"o\" {{ value = data.terraform_remote_state.it.outputs.o }}\n",
            self.workspace
        );
        files::write(&self.root().join("reader/main.tf"), main);
        if self.tables != Tables::Absent {
            files::write(
                &self.root().join("plumb.toml"),
                self.project() + "[estates.reader]\ndirectory = \"reader\"\n",
            );
        }
        let output = self.run_as_printed(&["-chdir=../reader", "plan"])?;
        files::remove(&self.root().join("reader"));
        self.write_files();
        if output.code == 0 {
            require(
                self.said(&format!("{:?}", self.cloud.output(self.current))),
                Fault::WrongOutput,
            )
        } else {
            require(
                self.has_private_records() && self.checkout != Checkout::Home,
                Fault::OrdinaryWorkRefused,
            )
        }
    }

    /// Uses and deletes a temporary workspace, and then uses its name again.
    fn delete_workspace(&mut self) -> Verdict {
        self.establish(Known::Nothing)?;
        self.go_to_state();
        self.catch_up()?;
        // Without objects of its own, any call to the cloud is a fault.
        for command in [&["apply", "-auto-approve"][..], &["plan"]] {
            let count = self.cloud.count(self.current);
            self.succeed(&["workspace", "new", "trial"])?;
            self.succeed(&[command, &["-var=who=trial", "-var=v=0"]].concat())?;
            require(self.cloud.count(self.current) == count, Fault::ChangedByAnotherEstate)?;
            self.succeed(&["workspace", "select", self.workspace])?;
            self.succeed(&["workspace", "delete", "trial"])?;
        }
        Ok(())
    }

    /// Adds an estate with the current one's key, which is meant to have objects of its own.
    fn copy(&mut self, directory: String) -> Verdict {
        self.establish(if self.has_private_records() { Known::State } else { Known::Nothing })?;
        let original = self.current;
        let source = self.directory();
        let Estate { repository, key, .. } = *self.estate();
        let name = format!("copy{}", self.step());
        self.current = self.estates.len();
        self.estates.push(Estate { repository, name, directory, key, ..Estate::default() });
        let shares_directory = source == self.directory();
        if !shares_directory && self.dice.one_in(2) {
            self.record_line(format!("cp -r {} {}", source.display(), self.directory().display()));
            files::copy(&source, &self.directory());
        }
        self.edit();
        self.select_workspace();
        let copy = std::mem::replace(&mut self.current, original);
        if self.dice.one_in(3) {
            self.apply()?;
        }
        self.current = copy;
        let shown = self.attempt(&["output", "-raw", "o"])?.stdout;
        require(!shown.starts_with(&format!("{original} has")), Fault::WrongOutput)?;
        if shares_directory && self.backend.holds_states() && self.dice.one_in(2) {
            self.estate_mut().key = self.step();
            self.edit();
            self.terraform_apply()?;
            self.apply()?;
        } else {
            self.apply_first()?;
        }
        let has_own_state = self.estate().key != key || matches!(self.backend, Backend::Absent);
        require(has_own_state, Fault::SharedState)?;
        if shares_directory {
            self.terraform_init();
        }
        Ok(())
    }

    /// Adds and applies an estate with a directory and a key of its own.
    pub(super) fn add_estate(&mut self, name: String, key: usize) -> Verdict {
        let repository = self.estate().repository;
        let directory = format!("added{key}");
        self.current = self.estates.len();
        self.estates.push(Estate { repository, name, directory, key, ..Estate::default() });
        self.edit();
        self.select_workspace();
        self.apply_first()
    }

    fn add_on_two_branches(&mut self) -> Verdict {
        let root = self.root();
        self.commit();
        self.record_line("git switch -c colleague");
        files::git(&root, &["switch", "-C", "colleague"]);
        self.add_estate(format!("theirs{}", self.step()), self.step())?;
        self.commit();
        let theirs = self.current;
        self.estates[theirs].is_unmerged = true;

        self.record_line("git switch main");
        files::git(&root, &["switch", "main"]);
        self.add_estate(format!("ours{}", self.step()), LENGTH + self.step())?;
        self.commit();

        self.record_line("git merge colleague");
        files::git(&root, &["merge", "--no-edit", "-X", "ours", "colleague"]);
        self.estates[theirs].is_unmerged = false;
        self.edit();
        Ok(())
    }

    /// Adds an unrelated repository with the same directory, estate name and store.
    fn add_repository(&mut self) -> Verdict {
        self.establish(Known::Repository)?;
        let Estate { name, directory, key: taken, .. } = self.estate().clone();
        let repository = self.repositories.len();
        let store = self.repository().store;
        let key = self.dice.pick(&[taken, self.step()]);
        self.repositories.push(Repository { name: format!("other{}", self.step()), store });
        self.current = self.estates.len();
        self.estates.push(Estate { repository, name, directory, key, ..Estate::default() });
        self.create_repository();
        if !self.has_private_records() && !self.ignores_states {
            self.go_to(self.dice.pick(&WITH_HISTORY));
        }
        self.apply_first()?;
        require(self.estate().key != taken || self.backend.is_in_checkout(), Fault::SharedState)
    }
}
