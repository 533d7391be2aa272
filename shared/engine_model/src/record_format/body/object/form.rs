//! The JSON form of an [`ObjectBody`].
//!
//! Concealed paths have their own field. An earlier release ignores it, so it neither treats them
//! as sensitive nor exports them to a state file. So has the mark of a
//! [kept](crate::object::kept) object.

use crate::object::concealment::CONCEALED_STEP;
use crate::object::kept::KEPT_STEP;
use crate::record_format::body::{IdentityBody, ObjectBody, ObjectStatusBody, PathBody, StepBody};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

#[derive(Serialize, Deserialize)]
pub(super) struct ObjectForm {
    provider: String,
    schema_version: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    identity: Option<IdentityBody>,
    values: Box<RawValue>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    sensitive_paths: Vec<PathBody>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    concealed_paths: Vec<PathBody>,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    private: String,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    dependencies: Vec<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    create_before_destroy: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    prevent_destroy: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    skip_destroy: bool,
    status: ObjectStatusBody,
}

impl From<ObjectBody> for ObjectForm {
    fn from(body: ObjectBody) -> ObjectForm {
        let mut sensitive_paths = Vec::new();
        let mut concealed_paths = Vec::new();
        let mut skip_destroy = false;
        for path in body.sensitive_paths {
            match path.0.split_first() {
                Some((StepBody::Attribute(name), rest)) if &**name == CONCEALED_STEP => {
                    concealed_paths.push(PathBody(rest.to_vec()));
                }
                Some((StepBody::Attribute(name), [])) if &**name == KEPT_STEP => {
                    skip_destroy = true;
                }
                _ => sensitive_paths.push(path),
            }
        }
        ObjectForm {
            provider: body.provider,
            schema_version: body.schema_version,
            identity: body.identity,
            values: body.values,
            sensitive_paths,
            concealed_paths,
            private: body.private,
            dependencies: body.dependencies,
            create_before_destroy: body.create_before_destroy,
            prevent_destroy: body.prevent_destroy || skip_destroy,
            skip_destroy,
            status: body.status,
        }
    }
}

impl From<ObjectForm> for ObjectBody {
    fn from(form: ObjectForm) -> ObjectBody {
        let mut sensitive_paths = form.sensitive_paths;
        for mut path in form.concealed_paths {
            path.0.insert(0, StepBody::Attribute(CONCEALED_STEP.into()));
            sensitive_paths.push(path);
        }
        if form.skip_destroy {
            sensitive_paths.push(PathBody(vec![StepBody::Attribute(KEPT_STEP.into())]));
        }
        ObjectBody {
            provider: form.provider,
            schema_version: form.schema_version,
            identity: form.identity,
            values: form.values,
            sensitive_paths,
            private: form.private,
            dependencies: form.dependencies,
            create_before_destroy: form.create_before_destroy,
            prevent_destroy: form.prevent_destroy,
            status: form.status,
        }
    }
}
