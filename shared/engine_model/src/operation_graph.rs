//! The graph of a plan or an apply, in a form for display.

/// The steps of an operation.
#[derive(Clone, Debug)]
pub struct OperationGraph {
    /// The steps, in no particular order.
    pub steps: Vec<Step>,
}

/// One vertex of the graph.
#[derive(Clone, Debug)]
pub struct Step {
    /// Its unique name.
    pub name: String,
    /// The kind of thing that it works on.
    pub subject: StepSubject,
    /// The indices of the steps that it waits for.
    pub after: Vec<usize>,
    /// The number of the cycle that it is part of, if any.
    pub cycle: Option<usize>,
}

/// The kind of thing that a step works on.
#[derive(Clone, Debug)]
pub enum StepSubject {
    /// The resource, or the instance, of this address.
    Resource(String),
    /// The configuration of a provider.
    Provider,
    /// A variable of the root module.
    Variable,
    /// An intermediate value, or a step that only orders others.
    Other,
}
