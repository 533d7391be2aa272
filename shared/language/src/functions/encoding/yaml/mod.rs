//! `yamldecode` and `yamlencode`, in Terraform's dialect of YAML 1.1.

mod block_scalar;
mod builder;
mod cursor;
mod decode;
mod encode;
mod resolve;
mod scalars;
mod tags;

pub(in crate::functions) use decode::decode;
pub(super) use encode::encode;
