//! One simulated remote object.

use std::time::Duration;

/// A resource type whose objects are identified only by the id that their create returns.
pub const THING: &str = "sim_thing";

/// A resource type whose objects have unique names, by which they can be imported.
pub const NAMED: &str = "sim_named";

/// A plan, by its number in the simulation.
pub type PlanNumber = usize;

/// The attributes of a remote object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Facts {
    /// The id that the provider assigned.
    pub id: String,
    /// The name that the configuration gave it.
    pub label: String,
    /// An argument that can be updated in place.
    pub value: Option<String>,
    /// An argument whose change forces a replacement.
    pub place: Option<String>,
    /// The id of another object that this one refers to.
    pub link: Option<String>,
    /// A computed attribute that gets a new value with every change by the provider.
    pub stamp: String,
    /// A computed attribute that changes by itself.
    pub hits: u64,
    /// When it was created, if it reports that.
    pub created: Option<Duration>,
}

/// A remote object.
#[derive(Clone, Debug)]
pub struct Thing {
    pub ty: String,
    /// Its attributes once any slow change has finished.
    pub facts: Facts,
    /// During a slow change: when the change finishes, and the value that reads return until then.
    pub unfinished: Option<(Duration, Option<String>)>,
    /// The plan that created it, or `None` if another user did.
    pub made_by: Option<PlanNumber>,
    /// The request token it was made with.
    pub token: Option<String>,
}
