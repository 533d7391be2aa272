//! Output by the bit.

/// Bytes that are filled from their least significant bit.
#[derive(Default)]
pub(super) struct Bits {
    bytes: Vec<u8>,
    /// Bits that are free in the last byte.
    free: usize,
}

impl Bits {
    /// The lowest `width` bits of a number, the least significant first.
    pub(super) fn number(&mut self, value: usize, width: usize) {
        for bit in 0..width {
            if self.free == 0 {
                self.bytes(&[0]);
                self.free = 8;
            }
            if let Some(last) = self.bytes.last_mut() {
                *last |= u8::from((value >> bit) & 1 == 1) << (8 - self.free);
            }
            self.free -= 1;
        }
    }

    /// Whole bytes, from the next boundary on.
    pub(super) fn bytes(&mut self, bytes: &[u8]) {
        self.bytes.extend(bytes);
        self.free = 0;
    }

    pub(super) fn into_bytes(self) -> Vec<u8> {
        self.bytes
    }
}
