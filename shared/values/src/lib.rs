//! Types and values of the Terraform language.
//!
//! [`Value`] is cheap to clone because collections are shared. Each collection caches whether it
//! contains unknowns or marks, so checking takes constant time. Unknown values carry
//! [`Refinement`]s. [`Marks`] (sensitive, ephemeral) propagate through operations.
//!
//! The codecs match Terraform's: JSON for state and plans ([`json`]), and MessagePack for the
//! plugin protocol ([`msgpack`]).

pub mod address;
pub mod convert;
pub mod json;
mod marks;
pub mod msgpack;
mod number;
mod operations;
pub mod quote;
mod refine;
pub mod remedy;
pub mod schema;
mod stack;
mod types;
mod value;
pub mod wildcard;
pub mod withheld;

pub use marks::Marks;
pub use number::{Number, NumberFormat};
pub use operations::{ElementsIter, OperationError};
pub use refine::{Contradiction, Refiner};
pub use types::{ObjectType, Type};
pub use value::{Bound, Elements, Extent, Kind, Path, PathStep, Refinement, Value};
