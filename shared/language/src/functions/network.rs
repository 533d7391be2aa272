//! Functions on IP address ranges in CIDR notation.

use super::FunctionContext;
use super::arguments::{integer, number, text};
use super::call::{Function, Parameter, ParameterType};
use super::failure::Failure;
use crate::Dialect;
use dashu_int::IBig;
use std::fmt;
use std::net::{Ipv4Addr, Ipv6Addr};
use values::{Type, Value};

const PREFIX: Parameter =
    Parameter::string("prefix").described("An address range in CIDR notation: address/bits.");

pub(super) static FUNCTIONS: &[Function] = &[
    Function::new(
        "cidrhost",
        "The address of a host in an address range.",
        &[
            PREFIX,
            Parameter::number("hostnum")
                .described("A whole number that fits the host's bits; negative from the end."),
        ],
        ParameterType::String,
        cidrhost,
    ),
    Function::new(
        "cidrnetmask",
        "The netmask of an IPv4 address range.",
        &[PREFIX],
        ParameterType::String,
        cidrnetmask,
    ),
    Function::new(
        "cidrsubnet",
        "A subnet of an address range, by its number.",
        &[
            PREFIX,
            Parameter::number("newbits").described("How many bits the prefix is extended by."),
            Parameter::number("netnum").described("A whole number that fits these bits."),
        ],
        ParameterType::String,
        cidrsubnet,
    ),
    CIDRSUBNETS,
];

pub(super) const CIDRSUBNETS: Function = Function::new(
    "cidrsubnets",
    "Consecutive subnets of an address range.",
    &[PREFIX],
    ParameterType::ListOfString,
    |_, a, _| cidrsubnets(a, Dialect::Terraform),
)
.variadic(
    &Parameter::number("newbits")
        .described("The number of bits to add to the prefix for each subnet."),
);

/// An address range. An IPv4 address is stored in the low 32 bits.
#[derive(Clone, Copy)]
struct Network {
    address: u128,
    bits: u32,
    /// 32 or 128.
    width: u32,
}

impl Network {
    /// Parses CIDR notation and clears the host bits. As in Terraform, an octet with leading zeros
    /// is still decimal.
    fn parse(text: &str) -> Option<Network> {
        let (address, bits) = text.split_once('/')?;
        if !bits.bytes().all(|b| b.is_ascii_digit()) {
            return None;
        }
        let bits: u32 = bits.parse().ok()?;
        let (address, width) = match parse_v4(address) {
            Some(v4) => (u128::from(v4), 32),
            None => (parse_v6(address)?, 128),
        };
        (bits <= width).then(|| Network { address, bits, width }.cleared())
    }
    /// The mask of the host bits.
    fn host_mask(self) -> u128 {
        let host = self.width - self.bits;
        u128::MAX.checked_shr(128 - host).unwrap_or(0)
    }
    fn cleared(self) -> Network {
        Network { address: self.address & !self.host_mask(), ..self }
    }
    fn contains(self, address: u128) -> bool {
        address & !self.host_mask() == self.address
    }
    /// Whether this is an IPv4 range in IPv6 notation, such as `::ffff:10.0.0.0/112`.
    fn is_mapped(self) -> bool {
        self.width == 128 && Ipv6Addr::from(self.address).to_ipv4_mapped().is_some()
    }
    /// ORs `bits` into the address. A negative `bits` is treated as two's complement, and the
    /// absolute value of the result is used. Returns `None` if that does not fit in an address.
    fn with_bits(self, bits: IBig) -> Option<u128> {
        let address = u128::try_from(&magnitude(IBig::from(self.address) | bits)).ok()?;
        (self.width == 128 || address <= u128::from(u32::MAX)).then_some(address)
    }
    /// The IPv4 range that a mapped range stands for, or else the range itself.
    fn unmapped(self) -> Network {
        if self.is_mapped() {
            Network {
                address: self.address & u128::from(u32::MAX),
                bits: self.bits.saturating_sub(96),
                width: 32,
            }
        } else {
            self
        }
    }
    fn show(self, address: u128) -> String {
        match self.width {
            32 => Ipv4Addr::from(address as u32).to_string(),
            _ => show_v6(Ipv6Addr::from(address)),
        }
    }
}

impl fmt::Display for Network {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let bits = if self.is_mapped() { self.bits.saturating_sub(96) } else { self.bits };
        write!(f, "{}/{bits}", self.show(self.address))
    }
}

fn parse_v4(text: &str) -> Option<u32> {
    let mut octets = text.split('.');
    let mut address = 0u32;
    for _ in 0..4 {
        let octet = octets.next()?;
        if octet.is_empty() || octet.len() > 16 || !octet.bytes().all(|b| b.is_ascii_digit()) {
            return None;
        }
        let octet: u64 = octet.parse().ok()?;
        address = address << 8 | u32::from(u8::try_from(octet).ok()?);
    }
    octets.next().is_none().then_some(address)
}

/// Unlike Rust, Terraform accepts any number of leading zeros in each part.
fn parse_v6(text: &str) -> Option<u128> {
    text.split(':')
        .map(|part| match parse_v4(part) {
            Some(v4) => Ipv4Addr::from(v4).to_string(),
            None if part.len() > 4 => format!("{:0>4}", part.trim_start_matches('0')),
            None => part.to_owned(),
        })
        .collect::<Vec<_>>()
        .join(":")
        .parse::<Ipv6Addr>()
        .ok()
        .map(u128::from)
}

/// Formats an IPv6 address. A mapped one is shown as plain IPv4, without the `::ffff:` that Rust
/// would write.
fn show_v6(address: Ipv6Addr) -> String {
    let Some(mapped) = address.to_ipv4_mapped() else { return address.to_string() };
    mapped.to_string()
}

fn parse(a: &[Value]) -> Result<Network, Failure> {
    Network::parse(text(a, 0)).ok_or_else(|| {
        Failure::other(format!("invalid CIDR expression: invalid CIDR address: {}", text(a, 0)))
    })
}

/// The argument at `index`, as an integer of any size.
fn big_integer(a: &[Value], index: usize) -> Result<IBig, Failure> {
    let integer = number(a, index)?.to_integer();
    integer.ok_or_else(|| Failure::other("value must be a whole number"))
}

fn magnitude(number: IBig) -> IBig {
    if number < IBig::ZERO { -number } else { number }
}

/// The low 64 bits of a number's absolute value. Terraform checks only these against a range.
fn low_bits(number: &IBig) -> u64 {
    u64::try_from(magnitude(number.clone()) & IBig::from(u64::MAX)).unwrap_or_default()
}

fn cidrhost(_: &FunctionContext<'_>, a: &[Value], _: &Type) -> Result<Value, Failure> {
    let host_number = big_integer(a, 1)?;
    let network = parse(a)?;
    let most = IBig::from(network.host_mask());
    // A negative number counts from the end: -1 is the last host.
    let host = if host_number < IBig::ZERO { &most + IBig::ONE + host_number } else { host_number };
    if host < IBig::ZERO || IBig::from(low_bits(&host).cast_signed()) > most {
        return Err(Failure::other(format!(
            "prefix of {} does not accommodate a host numbered {host}",
            network.bits
        )));
    }
    // For a mapped range, Terraform shifts the host number 96 bits too far left. This does the
    // same.
    let host = if network.is_mapped() { host << 96 } else { host };
    let address = network.with_bits(host).ok_or_else(|| Failure::other("no such address"))?;
    Ok(Value::string(network.show(address)))
}

fn cidrnetmask(_: &FunctionContext<'_>, a: &[Value], _: &Type) -> Result<Value, Failure> {
    let network = parse(a)?;
    if network.width != 32 && !network.is_mapped() {
        let shown = text(a, 0);
        let message = format!("IPv6 addresses cannot have a netmask: {shown}");
        return Err(Failure::other(message));
    }
    let max_address = if network.width == 32 { u128::from(u32::MAX) } else { u128::MAX };
    Ok(Value::string(network.show(max_address & !network.host_mask())))
}

fn cidrsubnet(_: &FunctionContext<'_>, a: &[Value], _: &Type) -> Result<Value, Failure> {
    let extension = integer(a, 1)?;
    let subnet = big_integer(a, 2)?;
    let network = parse(a)?;
    let bits = i64::from(network.bits).saturating_add(extension);
    let Some(bits) = u32::try_from(bits).ok().filter(|b| *b <= network.width) else {
        return Err(Failure::other(format!(
            "insufficient address space to extend prefix of {} by {extension}",
            network.bits
        )));
    };
    let added = bits.checked_sub(network.bits);
    let most = added.map_or(u128::MAX, |added| u128::MAX.checked_shr(128 - added).unwrap_or(0));
    // A negative number is checked by its absolute value, and inserted as two's complement.
    let fits = u128::from(low_bits(&subnet)) <= most;
    let address = if fits {
        network.with_bits(subnet.clone() << (network.width - bits) as usize)
    } else {
        None
    };
    let Some(address) = address else {
        return Err(Failure::other(format!(
            "prefix extension of {extension} does not accommodate a subnet numbered {subnet}"
        )));
    };
    Ok(Value::string(Network { address, bits, ..network }.to_string()))
}

pub(super) fn cidrsubnets(a: &[Value], dialect: Dialect) -> Result<Value, Failure> {
    let network = parse(a).map_err(|e| e.at(0))?;
    let end = network.address | network.host_mask();
    // The first free address, or `None` if the range is full.
    let mut free = Some(network.address);
    let mut last: Option<Network> = None;
    let mut subnets = Vec::with_capacity(a.len());
    for index in 1..a.len() {
        let refuse = |message: String| Failure::argument(index, message);
        let added = integer(a, index).map_err(|e| e.at(index))?;
        if added < 1 {
            return Err(refuse("must extend prefix by at least one bit".into()));
        }
        if added > 32 && dialect == Dialect::Terraform {
            return Err(refuse("may not extend prefix by more than 32 bits".into()));
        }
        let bits = network.bits.saturating_add(u32::try_from(added).unwrap_or(u32::MAX));
        if bits > network.width {
            let protocol = if network.width == 32 { "IPv4" } else { "IPv6" };
            return Err(refuse(format!(
                "would extend prefix to {bits} bits, which is too long for an {protocol} address"
            )));
        }
        let subnet = Network { address: 0, bits, ..network };
        // Subnets start at a multiple of their size.
        let aligned = free.and_then(|f| f.checked_add(subnet.host_mask()));
        let start = aligned.map(|f| f & !subnet.host_mask());
        // Terraform takes a subnet at address zero for one that has wrapped around.
        let start =
            start.filter(|start| *start != 0 && network.contains(*start) && !network.is_mapped());
        let Some(start) = start else {
            let after = if network.is_mapped() {
                "<nil>".to_owned()
            } else {
                last.unwrap_or(network).to_string()
            };
            return Err(refuse(format!(
                "not enough remaining address space for a subnet with a prefix of {bits} bits after {after}"
            )));
        };
        let subnet = Network { address: start, ..subnet };
        let taken = start | subnet.host_mask();
        free = (taken < end).then(|| taken + 1);
        last = Some(subnet);
        subnets.push(Value::string(subnet.to_string()));
    }
    Ok(Value::list(Type::String, subnets))
}

pub(super) fn cidrcontains(
    _: &FunctionContext<'_>,
    a: &[Value],
    _: &Type,
) -> Result<Value, Failure> {
    let outer = parse(a)?.unmapped();
    let inner_text = text(a, 1);
    let host = || {
        Network::parse(&format!("{inner_text}/{}", if inner_text.contains(':') { 128 } else { 32 }))
    };
    let inner = Network::parse(inner_text)
        .or_else(host)
        .map(Network::unmapped)
        .ok_or_else(|| Failure::argument(1, "invalid IP address or prefix"))?;
    if inner.width != outer.width {
        return Err(Failure::other("address family mismatch: one is IPv4 and the other IPv6"));
    }
    Ok(Value::bool(inner.bits >= outer.bits && outer.contains(inner.address)))
}
