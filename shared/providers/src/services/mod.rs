//! Service discovery and credentials for registry hosts.
//!
//! A host lists its service URLs in `/.well-known/terraform.json`: `providers.v1` for a provider
//! registry, `modules.v1` for a module registry.

mod credentials;
mod credentials_helper;
mod discovery;
mod error;
mod host_name;
mod request;

pub use credentials::{Credentials, Token};
pub use credentials_helper::{CredentialsHelper, HelperError, HelperSettings};
pub use discovery::Services;
pub use error::{DiscoveryError, RequestError, Unauthorized};
pub use host_name::{HostName, InvalidHostName};
pub use request::Answer;
