use super::{Estate, EstateError, Swapped, swap_instance};
use engine_model::environment::identifiers::WriteId;
use engine_model::record_format::body::{InstanceBody, decode, encode};
use values::address::ResourceInstance;

/// How many write conflicts are tolerated before giving up.
const ATTEMPTS: u32 = 8;

impl Estate {
    /// Changes a record by compare-and-swap, retrying on conflicts. `change` returns whether there
    /// is anything to write. Returns whether the record was written.
    pub(crate) async fn amend(
        &self,
        address: &ResourceInstance,
        change: impl Fn(&mut InstanceBody) -> bool + Send,
    ) -> Result<bool, EstateError> {
        let key = self.keys.instance(address)?;
        let mut stored = self.store.get(&key).await?;
        for _ in 0..ATTEMPTS {
            let Some(record) = stored else { return Ok(false) };
            let mut body = decode::<InstanceBody>(&key, &record.body)?;
            if !change(&mut body) {
                return Ok(false);
            }
            body.write_id = WriteId::new(&*self.random);
            match swap_instance(&*self.store, &key, encode(&key, &body)?, &record.version).await? {
                Swapped::Written(_) => return Ok(true),
                Swapped::Lost(now) => stored = now,
            }
        }
        Err(EstateError::Contended { key, attempts: ATTEMPTS })
    }
}
