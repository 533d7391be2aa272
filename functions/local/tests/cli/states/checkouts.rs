//! The checkouts of a repository. Each action starts and ends in the first one.

use super::files::{self, git};
use super::story::{Known, Story};
use std::path::{Path, PathBuf};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Checkout {
    Home,
    /// A second clone that lasts for the whole story. The remaining kinds are new at each visit.
    Colleague,
    Fresh,
    OtherUrl,
    Worktree,
    Shallow,
    WithoutGit,
}

use Checkout::{Colleague, Fresh, Home, OtherUrl, Shallow, WithoutGit, Worktree};

pub(super) const WITH_HISTORY: [Checkout; 5] = [Home, Colleague, Fresh, OtherUrl, Worktree];
const ANY: [Checkout; 9] =
    [Home, Home, Colleague, Colleague, Fresh, OtherUrl, Worktree, Shallow, WithoutGit];

fn state_files(root: &Path) -> impl Iterator<Item = PathBuf> {
    files::below(root).into_iter().filter(|path| {
        let path = path.to_str().unwrap();
        path.ends_with(".tfstate") && !path.contains(".terraform/") && !path.contains(".plumb/")
    })
}

impl Story {
    pub(super) fn root(&self) -> PathBuf {
        let visit = if matches!(self.checkout, Home | Colleague) {
            String::new()
        } else {
            self.step().to_string()
        };
        self.scene.path().join(format!("{}-{:?}{visit}", self.repository().name, self.checkout))
    }

    /// The repository's URL as the service knows it. It is only a name, and is never contacted.
    pub(super) fn url(&self) -> String {
        format!("https://github.com/acme/{}", self.repository().name)
    }

    pub(super) fn create_repository(&mut self) {
        let root = self.root();
        let url = self.url();
        let states = if self.ignores_states { "*.tfstate\n" } else { "" };
        let ignored = format!(".terraform/\n*.plumb/\n*.backup\n{states}");
        self.record_line(format!("git init {}  # ignores {ignored:?}", root.display()));
        files::write(&root.join(".gitignore"), ignored);
        self.edit();
        git(&root, &["init", "-b", "main"]);
        git(&root, &["remote", "add", "origin", &url]);
        self.commit();
        self.select_workspace();
    }

    pub(super) fn commit(&self) {
        git(&self.root(), &["add", "-A"]);
        git(&self.root(), &["commit", "--allow-empty", "-m", &self.url()]);
    }

    /// Selects the story's workspace in each directory, as `terraform workspace select` does.
    pub(super) fn select_workspace(&self) {
        if self.must_select_workspace() {
            for index in self.members() {
                let directory = self.root().join(&self.estates[index].directory);
                files::write(&directory.join(".terraform/environment"), self.workspace);
            }
        }
    }

    /// Goes to a checkout that has the means to find the estate's objects, or to stop.
    pub(super) fn go_anywhere(&mut self) {
        if !self.has_private_records() {
            self.go_to_records();
        } else if !self.ignores_states && self.estate().known >= Known::State {
            self.go_to(self.dice.pick(&ANY));
        }
    }

    /// Goes to a checkout that can reach the estate's records, or its state if it has none.
    pub(super) fn go_to_records(&mut self) {
        if !self.has_private_records() && (!self.ignores_states || self.estate().has_records()) {
            self.go_to(self.dice.pick(&ANY));
        }
    }

    /// Goes to a checkout that can reach both the records and the state.
    pub(super) fn go_to_state(&mut self) {
        if !self.ignores_states {
            self.go_to_records();
        }
    }

    /// Commits in the first checkout, and goes from there to another with that commit.
    pub(super) fn go_to(&mut self, checkout: Checkout) {
        if checkout == Home {
            return;
        }
        self.commit();
        let home = self.root();
        self.checkout = checkout;
        let root = self.root();
        let source = format!("file://{}", home.display());
        let target = root.to_str().unwrap();
        self.record_line(format!("git commit; cd {target}"));
        match checkout {
            Colleague if root.exists() => {
                git(&root, &["add", "-A"]);
                git(&root, &["fetch", &source, "main"]);
                git(&root, &["reset", "--hard", "FETCH_HEAD"]);
            }
            Worktree => git(&home, &["worktree", "add", "--detach", target]),
            WithoutGit => git(&home, &["checkout-index", "-a", &format!("--prefix={target}/")]),
            Shallow => git(&home, &["clone", "--depth=1", &source, target]),
            _ => git(&home, &["clone", ".", target]),
        }
        if checkout == OtherUrl {
            let prefix =
                self.dice.pick(&["git@github.com:acme/", "https://git.example.test/mirrors/acme-"]);
            let url = format!("{prefix}{}.git", self.repository().name);
            git(&root, &["remote", "set-url", "origin", &url]);
            self.record_line(format!("git remote set-url origin {url}"));
        } else if matches!(checkout, Colleague | Fresh | Shallow) {
            git(&root, &["remote", "set-url", "origin", &self.url()]);
        }
        self.select_workspace();
    }

    /// Returns to the first checkout with the edits and state files that a push would carry.
    pub(super) fn go_home(&mut self) {
        if self.checkout == Home {
            return;
        }
        let visited = self.root();
        self.checkout = Home;
        let home = self.root();
        self.record_line(format!("git push; cd {}; git pull", home.display()));
        self.write_files();
        if !self.ignores_states {
            for path in state_files(&home) {
                files::remove(&path);
            }
            for path in state_files(&visited) {
                files::write(
                    &home.join(path.strip_prefix(&visited).unwrap()),
                    std::fs::read(&path).unwrap(),
                );
            }
        }
    }
}
