//! Bearer tokens, with one file for each principal.

use super::owner_file::{self, OwnerFileError};
use engine_model::environment::identifiers::Principal;
use engine_model::environment::random::Random;
use engine_model::record_format::key::encode;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The length of a token in bytes, before it is written in hexadecimal.
const LENGTH: usize = 32;

/// The tokens of all principals. A token authenticates its bearer as that principal.
#[derive(Clone, Debug, Default)]
pub struct AccessTokens {
    /// Keyed by digest, so that the time of a lookup reveals nothing about a token.
    principals: BTreeMap<[u8; 32], Principal>,
}

/// A newly created token. Its value is only in its file.
#[derive(Clone, Debug)]
pub struct NewToken {
    pub principal: String,
    /// Where it is kept.
    pub path: PathBuf,
}

impl AccessTokens {
    /// Loads the tokens of these principals, and creates the missing ones. Also returns those that
    /// it created.
    ///
    /// # Errors
    /// If a file cannot be read or created, or others can read it.
    pub fn open<'p>(
        folder: &Path,
        principals: impl IntoIterator<Item = &'p str>,
        random: &dyn Random,
    ) -> Result<(AccessTokens, Vec<NewToken>), OwnerFileError> {
        let mut tokens = AccessTokens::default();
        let mut new_tokens = Vec::new();
        for principal in principals {
            let path = folder.join(encode(principal));
            let token = match owner_file::read(&path)? {
                Some(token) => token,
                None => {
                    let mut bytes = [0; LENGTH];
                    random.fill(&mut bytes);
                    owner_file::create(&path, &hex::encode(bytes), random)?;
                    // Read it back, because another process may have created it first.
                    let empty = || OwnerFileError::Empty { path: path.clone() };
                    let token = owner_file::read(&path)?.ok_or_else(empty)?;
                    new_tokens.push(NewToken { principal: principal.to_owned(), path });
                    token
                }
            };
            let digest = Sha256::digest(token.as_bytes()).into();
            tokens.principals.insert(digest, Principal::from_stored(principal));
        }
        Ok((tokens, new_tokens))
    }

    /// The principal that a token belongs to.
    pub fn principal(&self, token: &str) -> Option<&Principal> {
        let digest: [u8; 32] = Sha256::digest(token.as_bytes()).into();
        self.principals.get(&digest)
    }
}
