//! The table of a deployment's Lambda functions.

use Kind::{Api, Control, Worker};
use Trait::{Applies, ChecksBucket, RunsPolicies, SignsPlans, VerifiesPlans};

#[rustfmt::skip]
pub const FUNCTIONS: &[Function] = &[
    function("Api", Api),
    function("Fetch", Control),
    function("Preview", Worker(&[ChecksBucket, RunsPolicies], "Plans pull requests and other commits that are not to be applied")),
    function("Plan", Worker(&[ChecksBucket, RunsPolicies, SignsPlans], "Makes and signs saved plans, and checks for drift")),
    function("Validate", Worker(&[VerifiesPlans], "Checks that a saved plan can still be applied")),
    function("Apply", Worker(&[ChecksBucket, VerifiesPlans, Applies], "Applies a saved plan")),
    function("Report", Control),
];

/// The functions of every stack, and then a second set of the workers for protected estates.
pub(crate) fn all_functions() -> impl Iterator<Item = Function> {
    let workers = FUNCTIONS.iter().filter(|function| function.is_worker());
    FUNCTIONS
        .iter()
        .copied()
        .chain(workers.map(|worker| Function { is_protected: true, ..*worker }))
}

#[derive(Clone, Copy)]
pub struct Function {
    /// The start of its resources' logical IDs, such as `PlanRole`.
    pub id: &'static str,
    kind: Kind,
    pub(crate) is_protected: bool,
}

#[derive(Clone, Copy)]
enum Kind {
    /// Handles requests. The state machine does not invoke it.
    Api,
    /// A step that runs no code of a repository. Its function and its own permissions are written
    /// by hand.
    Control,
    /// A step that runs providers and has a long runner, with its traits and its description. All
    /// its resources are generated.
    Worker(&'static [Trait], &'static str),
}

#[derive(PartialEq)]
enum Trait {
    /// Changes infrastructure, with `ApplyPolicyArn` instead of `PlanPolicyArn`.
    Applies,
    /// Checks that the bucket keeps the contract of a record store.
    ChecksBucket,
    /// Has the layer with the policy programs.
    RunsPolicies,
    SignsPlans,
    VerifiesPlans,
}

const fn function(id: &'static str, kind: Kind) -> Function {
    Function { id, kind, is_protected: false }
}

impl Function {
    /// The name of its crate and its zip, and of its role in the table of keys.
    pub fn name(&self) -> String {
        self.id.to_lowercase()
    }

    pub fn is_worker(&self) -> bool {
        matches!(self.kind, Worker(..))
    }

    /// Whether the function meets a condition such as `worker !applies`. Every word must hold, and
    /// `!` negates one.
    pub(crate) fn meets(&self, condition: &str) -> Result<bool, String> {
        condition.split(' ').try_fold(true, |all_hold, word| {
            let holds = self.is(word.trim_start_matches('!'))? != word.starts_with('!');
            Ok(all_hold && holds)
        })
    }

    fn is(&self, word: &str) -> Result<bool, String> {
        let has =
            |wanted_trait| matches!(self.kind, Worker(traits, _) if traits.contains(&wanted_trait));
        Ok(match word {
            "step" => !matches!(self.kind, Api),
            "worker" => self.is_worker(),
            "standard" => !self.is_protected,
            "protected" => self.is_protected,
            "applies" => has(Applies),
            "checks_bucket" => has(ChecksBucket),
            "runs_policies" => has(RunsPolicies),
            "signs_plans" => has(SignsPlans),
            "verifies_plans" => has(VerifiesPlans),
            "uses_plan_key" => has(SignsPlans) || has(VerifiesPlans),
            _ if FUNCTIONS.iter().any(|function| function.name() == word) => self.name() == word,
            _ => return Err(format!("`{word}` is neither a function nor a condition")),
        })
    }

    /// Replaces the placeholders. For the protected `plan`, `<Name>` is `ProtectedPlan`, `<name>`
    /// is `plan`, `<label>` is `protected-plan`, `<Set>` is `Protected` and `<set>` is `protected`.
    pub(crate) fn fill(&self, text: &str) -> String {
        let (prefix, set, label) = if self.is_protected {
            ("Protected", "protected", "protected-<name>")
        } else {
            ("", "standard", "<name>")
        };
        let text = text.replace("<Set>", prefix).replace("<set>", set).replace("<label>", label);
        let text = text.replace("<Name>", &format!("{prefix}{}", self.id));
        let text = text.replace("<name>", &self.name());
        match self.kind {
            Worker(_, description) => text.replace("<description>", description),
            Api | Control => text,
        }
    }
}
