//! The verification of servers' certificates for all HTTP clients, and connections for the AWS and
//! Kubernetes clients, whose own connectors accept no other verifier.

mod connector;
mod trust;

pub use connector::{Connector, PlainHttp, Proxy, Stream};
pub use trust::{Trust, client_identity, roots_in, system_roots};
