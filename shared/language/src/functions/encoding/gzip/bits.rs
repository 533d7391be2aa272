//! Writes output bit by bit.

/// A buffer whose bytes are filled starting at their least significant bit.
#[derive(Default)]
pub(super) struct Bits {
    bytes: Vec<u8>,
    /// Bits that are free in the last byte.
    free: usize,
}

impl Bits {
    /// Writes the lowest `width` bits of a number, the least significant first.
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

    /// Writes whole bytes, starting at the next byte boundary.
    pub(super) fn bytes(&mut self, bytes: &[u8]) {
        self.bytes.extend(bytes);
        self.free = 0;
    }

    pub(super) fn into_bytes(self) -> Vec<u8> {
        self.bytes
    }
}
