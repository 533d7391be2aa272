//! Typed access to a body's map of additional fields. No other code reads or changes its entries.

use crate::record_format::body::UnknownFields;
use language::diagnostics::Diagnostic;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value as Json;
use std::fmt::Display;
use std::marker::PhantomData;

/// Whether a record can be used if one of its fields is unreadable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Need {
    /// Safety depends on the field, so the record is refused.
    Essential,
    /// The field counts as absent, with a warning.
    Optional,
}

/// The part of a field's declaration that does not depend on its type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Declaration {
    pub name: &'static str,
    pub need: Need,
    /// The consequence of losing the field, as a clause that follows "Without it,".
    pub if_lost: &'static str,
}

impl Declaration {
    /// The warning that this field is unreadable in the record of `subject`.
    pub fn warning(&self, subject: impl Display) -> Diagnostic {
        let Declaration { name, if_lost, .. } = self;
        let detail = format!(
            "The field \"{name}\" in the record of {subject} has the wrong type, and is ignored. \
             Without it, {if_lost}. To end this warning, remove the field from the record."
        );
        Diagnostic::warning("A field of a record cannot be read", detail)
    }
}

/// A field that holds a `T`, or is absent.
pub struct Field<T>(Declaration, PhantomData<T>);

impl<T: Serialize + DeserializeOwned> Field<T> {
    pub(super) const fn new(declaration: Declaration) -> Field<T> {
        Field(declaration, PhantomData)
    }

    /// `None` if the field is absent, or is optional and unreadable. A body with an unreadable
    /// essential field cannot be decoded.
    pub fn read(&self, fields: &UnknownFields) -> Option<T> {
        T::deserialize(fields.get(self.0.name)?).ok()
    }

    /// Sets the field, or removes it if there is no value.
    pub fn write(&self, fields: &mut UnknownFields, value: Option<&T>) {
        match value {
            Some(value) => fields.insert(self.0.name.to_owned(), serde_json::json!(value)),
            None => fields.remove(self.0.name),
        };
    }

    /// Gives the field in `to` the value that it has in `from`.
    pub fn copy(&self, from: &UnknownFields, to: &mut UnknownFields) {
        self.write(to, self.read(from).as_ref());
    }

    /// Sets the field, unless it has a value.
    pub fn write_once(&self, fields: &mut UnknownFields, value: &T) {
        if self.read(fields).is_none() {
            self.write(fields, Some(value));
        }
    }

    pub(super) fn if_unreadable(&self, fields: &UnknownFields) -> Option<Declaration> {
        (fields.contains_key(self.0.name) && self.read(fields).is_none()).then_some(self.0)
    }
}

impl Field<String> {
    /// Like [`Field::read`], without a copy.
    pub fn text<'f>(&self, fields: &'f UnknownFields) -> Option<&'f str> {
        fields.get(self.0.name)?.as_str()
    }
}

impl Field<Vec<String>> {
    /// Like [`Field::read`], without copies.
    pub fn texts<'f>(&self, fields: &'f UnknownFields) -> Vec<&'f str> {
        let list = fields.get(self.0.name).and_then(Json::as_array);
        list.into_iter().flatten().filter_map(Json::as_str).collect()
    }
}
