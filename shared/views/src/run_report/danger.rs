//! Rates changes by what they may destroy.

use engine_model::plan::changes::Action;
use engine_model::provider_facts::ProviderFacts;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The risk of a change, from lowest to highest.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum Danger {
    /// The change destroys nothing.
    #[default]
    None,
    /// The object remains, but is no longer managed.
    Forgets,
    /// The object is replaced.
    Replaces,
    /// The object is deleted.
    Destroys,
    /// The object is deleted or replaced, and its data is lost.
    LosesData,
}

impl Danger {
    /// The risk of an action. `holds` is whether the object holds data. A deposed object counts as
    /// holding none, since it has already been replaced.
    pub fn of(action: Action, holds: bool, deposed: bool) -> Danger {
        match action {
            Action::Delete | Action::DeleteThenCreate | Action::CreateThenDelete
                if holds && !deposed =>
            {
                Danger::LosesData
            }
            Action::Delete => Danger::Destroys,
            Action::DeleteThenCreate | Action::CreateThenDelete => Danger::Replaces,
            Action::Forget => Danger::Forgets,
            Action::NoOp | Action::Create | Action::Read | Action::Update => Danger::None,
        }
    }
}

/// Words that suggest data in the type names of other providers.
const WORDS: &[(&str, &str)] =
    &[("database", "database"), ("bucket", "bucket"), ("volume", "volume")];
/// Words that mark a type as a setting of such an object, which holds no data itself.
const SETTINGS: &[&str] = &[
    "access",
    "administrator",
    "assessment",
    "association",
    "attachment",
    "auditing",
    "binding",
    "configuration",
    "consumer",
    "encryption",
    "endpoint",
    "grant",
    "iam",
    "member",
    "object",
    "parameter",
    "policy",
    "role",
    "rule",
    "token",
    "user",
];

/// The kind of data that a managed resource type holds, judging by its name: `database`, `bucket`,
/// `volume` and so on.
pub fn stateful(ty: &str) -> Option<&'static str> {
    let is_setting = |words: &str| words.split('_').any(|word| SETTINGS.contains(&word));
    if let Some((kind, rest)) = ProviderFacts::for_type(ty).data_held_by(ty) {
        return (!kind.is_empty() && !is_setting(rest)).then_some(kind);
    }
    // The first word is the provider's name.
    let (_, words) = ty.split_once('_')?;
    if is_setting(words) {
        return None;
    }
    let has = |word: &str| words.split('_').any(|part| part == word);
    WORDS.iter().find(|(word, _)| has(word)).map(|(_, kind)| *kind)
}

#[cfg(test)]
mod tests {
    use super::{Danger, stateful};
    use engine_model::plan::changes::Action;

    #[test]
    fn what_holds_data_is_told_from_its_settings() {
        assert_eq!(stateful("aws_s3_bucket"), Some("bucket"));
        assert_eq!(stateful("aws_s3_bucket_policy"), None);
        assert_eq!(stateful("aws_rds_cluster"), Some("database"));
        assert_eq!(stateful("aws_rds_cluster_parameter_group"), None);
        assert_eq!(stateful("aws_instance"), None);
        assert_eq!(stateful("acme_database"), Some("database"));
        assert_eq!(stateful("acme_database_user"), None);
        assert_eq!(stateful("database_thing"), None);
    }

    #[test]
    fn settings_of_listed_types_hold_nothing() {
        for setting in [
            "aws_db_instance_role_association",
            "aws_kinesis_stream_consumer",
            "aws_kms_key_policy",
            "aws_msk_cluster_policy",
            "aws_redshift_cluster_iam_roles",
            "azurerm_cosmosdb_sql_role_assignment",
            "azurerm_mssql_server_transparent_data_encryption",
            "azurerm_postgresql_flexible_server_configuration",
            "azurerm_postgresql_flexible_server_firewall_rule",
            "google_artifact_registry_repository_iam_member",
            "google_bigquery_dataset_access",
            "google_kms_crypto_key_iam_binding",
            "google_secret_manager_secret_iam_member",
        ] {
            assert_eq!(stateful(setting), None, "{setting}");
        }
        for (holder, kind) in [
            ("aws_docdb_cluster_snapshot", "database"),
            ("aws_elasticache_replication_group", "database"),
            ("azurerm_postgresql_flexible_server_database", "database"),
            ("google_secret_manager_secret_version", "secret"),
            ("google_spanner_instance", "database"),
            ("kubernetes_persistent_volume_claim_v1", "volume"),
        ] {
            assert_eq!(stateful(holder), Some(kind), "{holder}");
        }
    }

    #[test]
    fn losing_data_is_the_gravest() {
        assert_eq!(Danger::of(Action::DeleteThenCreate, true, false), Danger::LosesData);
        assert_eq!(Danger::of(Action::Delete, true, true), Danger::Destroys);
        assert_eq!(Danger::of(Action::Update, true, false), Danger::None);
        assert!(Danger::LosesData > Danger::Destroys && Danger::Destroys > Danger::Replaces);
    }
}
