//! The commands that messages recommend, as data that each front end renders for its reader.
//!
//! A library does not know where its reader is: at a terminal with `-chdir` and a plan file, or on
//! the page of a run. So a message formats a [`Remedy`], and the front end runs the library in the
//! [`scope`] of an [`Audience`]. Finished messages are never searched, because they also hold the
//! user's own text.
//!
//! The audience is not a parameter because errors are formatted by `Display`, which takes none.
//! Outside any scope, a remedy has its shortest form, such as `plumb apply FILE`.

use crate::quote::shell_quoted;
use std::cell::RefCell;
use std::fmt::{self, Display};
use std::future::poll_fn;
use std::sync::Arc;

/// The start of any command that acts on the estate: `format!("run `{PLUMB} init`")`.
pub const PLUMB: Remedy<'static> = Remedy::Program;

/// The address of a resource instance.
pub type Address<'a> = &'a (dyn Display + Sync);

/// A command, without backticks, or a clause that contains commands.
#[derive(Clone, Copy)]
pub enum Remedy<'a> {
    /// `plumb`, followed by any global options that select the estate.
    Program,
    /// The command that starts a run, to be followed by arguments.
    Submit,
    /// The command that repeats a run.
    Resubmit,
    /// The command that replaces the saved plan.
    Plan,
    /// The command that checks the saved plan.
    Validate,
    /// The command that applies the saved plan.
    Apply,
    /// The command that declares the estate as new.
    InitAsNew,
    /// The command that records the object left by a create whose outcome is unknown ("in doubt").
    /// The second field is the object's ID, quoted for a shell, if one is needed.
    Adopt(Address<'a>, Option<&'a str>),
    /// The command that confirms that a create whose outcome is unknown left no object.
    Dismiss(Address<'a>),
    /// The clause that recommends a new plan.
    PlanAgain,
    /// Like `PlanAgain`, for a plan that may undo a later commit.
    RollBack,
    /// Like `PlanAgain`, but also offers to accept this drift finding with `-accept-drift`.
    PlanAgainOrAccept(&'a str),
    /// The clause that recommends waiting for another run.
    AwaitOtherRun,
    /// The clause that says that applying again first resolves an interrupted run's unfinished
    /// changes.
    SettleAndApply,
}

impl Remedy<'_> {
    /// The default text, for a user at a terminal. Commands within it are rendered by `audience`.
    /// An audience calls this for each remedy that it does not customize.
    pub fn default_text(self, audience: &dyn Audience) -> String {
        let part = |remedy| audience.render(remedy);
        let command = |arguments: &str| format!("{} {arguments}", part(Remedy::Program));
        match self {
            Remedy::Program => "plumb".to_owned(),
            Remedy::Submit | Remedy::Resubmit => command("submit"),
            Remedy::Plan => command("plan -out=FILE"),
            Remedy::Validate => command("validate -plan=FILE"),
            Remedy::Apply => command("apply FILE"),
            Remedy::InitAsNew => command("init -new-estate"),
            Remedy::Adopt(address, None) => command(&format!("adopt {}", shell_quoted(&address))),
            Remedy::Adopt(address, Some(id)) => {
                command(&format!("adopt {} {id}", shell_quoted(&address)))
            }
            Remedy::Dismiss(address) => command(&format!("dismiss {}", shell_quoted(&address))),
            Remedy::PlanAgain => format!("make a new plan with `{}`", part(Remedy::Plan)),
            Remedy::RollBack => format!("make a new plan with `{} -rollback`", part(Remedy::Plan)),
            Remedy::PlanAgainOrAccept(finding) => {
                let apply =
                    command(&format!("apply -accept-drift={} FILE", shell_quoted(&finding)));
                format!("{}, or accept it with `{apply}`", part(Remedy::PlanAgain))
            }
            Remedy::AwaitOtherRun => "wait for that run, then repeat the apply".to_owned(),
            Remedy::SettleAndApply => format!(
                "`{}` settles that run's unfinished changes, then applies this plan if it is still valid",
                part(Remedy::Apply)
            ),
        }
    }
}

/// Renders the remedy for the current audience.
impl Display for Remedy<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&current().as_deref().unwrap_or(&DefaultAudience).render(*self))
    }
}

impl From<Remedy<'_>> for String {
    fn from(remedy: Remedy<'_>) -> String {
        remedy.to_string()
    }
}

/// Renders remedies for one kind of user, such as one at a terminal or one on a run's web page.
pub trait Audience: Send + Sync {
    /// The remedy's text, with commands that this user can run exactly as printed.
    fn render(&self, remedy: Remedy<'_>) -> String;
}

struct DefaultAudience;

impl Audience for DefaultAudience {
    fn render(&self, remedy: Remedy<'_>) -> String {
        remedy.default_text(self)
    }
}

thread_local! {
    static CURRENT: RefCell<Option<Arc<dyn Audience>>> = const { RefCell::new(None) };
}

/// The audience of the running code. Code that spawns a task or a thread that writes messages must
/// pass it on.
pub fn current() -> Option<Arc<dyn Audience>> {
    CURRENT.with_borrow(Clone::clone)
}

/// Runs `work` with `audience` as the current audience.
pub fn with<T>(audience: Option<Arc<dyn Audience>>, work: impl FnOnce() -> T) -> T {
    /// Restores the outer audience, even after a panic.
    struct Outer(Option<Arc<dyn Audience>>);
    impl Drop for Outer {
        fn drop(&mut self) {
            CURRENT.set(self.0.take());
        }
    }
    let _outer = Outer(CURRENT.replace(audience));
    work()
}

/// Runs a future with `audience` as the current audience. Other futures on the same thread are not
/// affected.
pub fn scope<F: Future>(
    audience: Option<Arc<dyn Audience>>,
    future: F,
) -> impl Future<Output = F::Output> {
    let mut future = Box::pin(future);
    poll_fn(move |context| with(audience.clone(), || future.as_mut().poll(context)))
}
