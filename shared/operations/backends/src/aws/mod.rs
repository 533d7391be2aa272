//! AWS access other than record stores: signed requests, assumed roles, EKS tokens and secrets.

pub mod assumed_role;
pub mod credential_endpoint;
pub mod eks;
pub mod eks_command;
pub mod request;
pub mod secrets;
