//! Serde helpers for the board's JSON. A fixture pins that form.

use serde::{Deserialize, Serialize};

const FORMAT: u32 = 1;

/// The board's first field, so that the error about a newer format comes before any other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "u32", into = "u32")]
pub(super) struct Format;

#[derive(Debug, thiserror::Error)]
#[error("the board has format {0}, and this release reads format {FORMAT}; deploy a newer one")]
pub(super) struct UnknownFormat(u32);

impl TryFrom<u32> for Format {
    type Error = UnknownFormat;

    fn try_from(number: u32) -> Result<Format, UnknownFormat> {
        if number == FORMAT { Ok(Format) } else { Err(UnknownFormat(number)) }
    }
}

impl From<Format> for u32 {
    fn from(_: Format) -> u32 {
        FORMAT
    }
}

/// Stores a map as a list of pairs. A JSON object has no order, and only texts as its keys.
pub(super) mod pairs {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub(crate) fn serialize<Map, S: Serializer>(map: Map, to: S) -> Result<S::Ok, S::Error>
    where
        Map: IntoIterator<Item: Serialize>,
    {
        to.collect_seq(map)
    }

    pub(crate) fn deserialize<'de, Map, D: Deserializer<'de>>(from: D) -> Result<Map, D::Error>
    where
        Map: IntoIterator<Item: Deserialize<'de>> + FromIterator<Map::Item>,
    {
        Ok(Vec::<Map::Item>::deserialize(from)?.into_iter().collect())
    }
}
