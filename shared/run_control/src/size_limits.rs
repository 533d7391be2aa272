//! The limits on what the trusted functions hold in memory.

use modules::bundle::{Bounds, OUTLINE_BOUNDS};
use run_step::environment::function::FunctionEnvironment;

/// Lambda sets this to the function's memory, in megabytes.
const MEMORY_VARIABLE: &str = "AWS_LAMBDA_FUNCTION_MEMORY_SIZE";
/// A function with fewer megabytes has a quarter of each limit. The full limits are made for the
/// 2048 of `fetch`, which has 512 in an account that allows no more.
const ENOUGH_MEMORY: u64 = 1024;

#[derive(Clone, Copy)]
pub struct SizeLimits {
    divisor: u64,
}

impl SizeLimits {
    pub fn for_function(environment: &FunctionEnvironment) -> SizeLimits {
        let memory = environment.variables.get(MEMORY_VARIABLE);
        let megabytes = memory.and_then(|text| text.parse::<u64>().ok());
        let is_small = megabytes.is_some_and(|megabytes| megabytes < ENOUGH_MEMORY);
        SizeLimits { divisor: if is_small { 4 } else { 1 } }
    }

    pub(crate) fn are_reduced(self) -> bool {
        self.divisor > 1
    }

    /// The bytes of a downloaded archive.
    pub(crate) fn archive(self) -> u64 {
        (512 << 20) / self.divisor
    }

    /// The unpacked files of an estate, an upload or its modules.
    pub fn checkout(self) -> Bounds {
        let full = Bounds::default();
        Bounds { bytes: full.bytes / self.divisor, ..full }
    }

    /// The files and directories of a whole commit.
    pub(crate) fn commit_entries(self) -> u64 {
        OUTLINE_BOUNDS.entries / self.divisor
    }

    /// The bytes of content of a commit and its submodules.
    pub(crate) fn with_submodules(self) -> u64 {
        (768 << 20) / self.divisor
    }
}
