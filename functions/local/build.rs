//! Links debug builds at a fixed address. Tests start `plumb` thousands of times, and each start
//! would otherwise relocate hundreds of thousands of pointers. Release builds stay
//! position-independent.

fn main() {
    let is = |name: &str, value: &str| std::env::var(name).is_ok_and(|actual| actual == value);
    println!("cargo::rerun-if-changed=build.rs");
    if is("PROFILE", "debug")
        && is("CARGO_CFG_TARGET_OS", "linux")
        && is("CARGO_CFG_TARGET_ENV", "gnu")
    {
        println!("cargo::rustc-link-arg-bins=-no-pie");
    }
}
