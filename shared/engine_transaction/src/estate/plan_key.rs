//! The key that authenticates plans. It is stored with the estate's records, so every job with
//! access to the store has it.

use super::{Estate, EstateError, Swapped, swap};
use engine_model::record_format::body::{
    BodyError, FORMAT, PlanKeyBody, UnknownFields, decode, encode,
};
use engine_model::saved_plan::HmacKey;
use records::{Key, Record, Version};

impl Estate {
    /// The estate's plan key, if it has one.
    ///
    /// # Errors
    /// If the store fails or the record is damaged.
    pub async fn plan_key(&self) -> Result<Option<HmacKey>, EstateError> {
        let key = self.keys.plan_key()?;
        self.store.get(&key).await?.map(|record| parse(&key, &record)).transpose()
    }

    /// The estate's plan key, which is created if there is none. Jobs that create it at the same
    /// time get the same key.
    ///
    /// # Errors
    /// If the store fails or the record is damaged.
    pub async fn ensure_plan_key(&self) -> Result<HmacKey, EstateError> {
        if let Some(existing) = self.plan_key().await? {
            return Ok(existing);
        }
        let key = self.keys.plan_key()?;
        let mut bytes = [0; 32];
        self.random.fill(&mut bytes);
        let body =
            PlanKeyBody { format: FORMAT, key: hex::encode(bytes), unknown: UnknownFields::new() };
        match swap(&*self.store, &key, encode(&key, &body)?, &Version::absent()).await? {
            Swapped::Written(_) => Ok(HmacKey::new(bytes)),
            Swapped::Lost(Some(record)) => parse(&key, &record),
            Swapped::Lost(None) => Err(EstateError::Contended { key, attempts: 1 }),
        }
    }
}

fn parse(key: &Key, record: &Record) -> Result<HmacKey, EstateError> {
    let body: PlanKeyBody = decode(key, &record.body)?;
    let mut bytes = [0; 32];
    hex::decode_to_slice(&body.key, &mut bytes)
        .map_err(|_| BodyError::damaged(key, "it does not contain a 32-byte key"))?;
    Ok(HmacKey::new(bytes))
}
