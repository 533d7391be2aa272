//! Turns the settings of an `s3` backend into those of a store in the same bucket.

use super::credentials;
use crate::terraform::{BackendError, BackendSettings};
use records::Encryption;
use records::s3::WriteOptions;

impl BackendSettings {
    /// The entries of a `[store.s3]` table that reach this backend's bucket, as names and
    /// TOML-compatible values. `None` if the bucket is not known, or the backend has credentials
    /// that such a table cannot express.
    pub fn store_table(&self) -> Option<Vec<(&'static str, serde_json::Value)>> {
        let settings = credentials::with_nested_role(self);
        let has =
            |name: &str| settings.settings.get(name).is_some_and(|setting| !setting.is_null());
        if self.kind != "s3" || has("assume_role") || has("access_key") {
            return None;
        }
        let texts = [
            ("bucket", Some(self.string("bucket")?)),
            ("region", self.string("region")),
            ("profile", self.string("profile")),
            ("endpoint", self.endpoint("s3", "endpoint").ok()?),
        ];
        let texts = texts.into_iter().filter_map(|(name, text)| Some((name, text?.into())));
        let path_style =
            self.switch("use_path_style").ok()? || self.switch("force_path_style").ok()?;
        Some(texts.chain(path_style.then(|| ("path_style", true.into()))).collect())
    }

    /// The entries of a `[store.s3]` table that give records the encryption and the ACL of this
    /// backend's state. Empty if the backend is not `s3`, or those settings are invalid.
    pub fn write_option_entries(&self) -> Vec<(&'static str, serde_json::Value)> {
        let mut entries = Vec::new();
        let ("s3", Ok(options)) = (self.kind.as_str(), self.write_options()) else {
            return entries;
        };
        if options.encryption != Encryption::BucketDefault {
            entries.push(("encrypt", true.into()));
        }
        entries.extend(options.kms_key().map(|key| ("kms_key_id", key.into())));
        entries.extend(options.acl.map(|acl| ("acl", acl.into())));
        entries
    }

    /// The KMS key that an `s3` backend requests for its state.
    pub fn kms_key(&self) -> Option<String> {
        let ("s3", Ok(options)) = (self.kind.as_str(), self.write_options()) else { return None };
        options.kms_key().map(str::to_owned)
    }

    /// Checks the ACL of an `s3` backend, which S3 would refuse only at the first write.
    ///
    /// # Errors
    /// If it is not a canned ACL.
    pub fn check_acl(&self) -> Result<(), String> {
        let acl = self.string("acl").map(str::to_owned);
        let options = WriteOptions { acl, ..WriteOptions::default() };
        match options.acl_problem() {
            Some(problem) if self.kind == "s3" => Err(format!("The s3 backend's acl {problem}.")),
            _ => Ok(()),
        }
    }

    /// As in Terraform, `kms_key_id` has no effect without `encrypt`.
    pub(crate) fn write_options(&self) -> Result<WriteOptions, BackendError> {
        let encryption = match self.text("kms_key_id")? {
            _ if !self.switch("encrypt")? => Encryption::BucketDefault,
            Some(key) => Encryption::Kms(key.to_owned()),
            None => Encryption::S3Managed,
        };
        Ok(WriteOptions { encryption, acl: self.text("acl")?.map(str::to_owned) })
    }
}
