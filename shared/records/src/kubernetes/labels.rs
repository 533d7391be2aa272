//! The labels, annotations and types of the store's Secrets.

/// The standard Kubernetes label for the tool that manages an object.
pub const MANAGED_BY: &str = "app.kubernetes.io/managed-by";

/// The value of [`MANAGED_BY`] on records.
pub const PLUMBLINE: &str = "plumbline";

/// The label that names a record's estate.
pub const ESTATE: &str = "plumbline.dev/estate";

/// The annotation that holds a record's key.
pub const KEY: &str = "plumbline.dev/key";

/// The annotation with the number of Secrets that a body is split over. It is absent if there is
/// only one.
pub const PARTS: &str = "plumbline.dev/parts";

/// The annotation with the SHA-256 of all parts together, in hex.
pub const DIGEST: &str = "plumbline.dev/digest";

/// The type of a record's Secret.
pub const RECORD_TYPE: &str = "plumbline.dev/record";

/// The type of a Secret that holds an extra part of a split body.
pub const PART_TYPE: &str = "plumbline.dev/part";
