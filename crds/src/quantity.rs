//! Schema and value of Kubernetes quantities, such as `500m` and `10Gi`.

use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use schemars::{Schema, SchemaGenerator, json_schema};

/// The pattern that apimachinery accepts (resource/quantity.go).
const PATTERN: &str = r"^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$";

/// What the API server reads as a quantity in a pod. This includes spaces around it.
pub(crate) const PATTERN_IN_PODS: &str =
    r"^\s*[+-]?[0-9]*(\.[0-9]*)?([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]+)?\s*$";

/// Returns the schema of a quantity: an integer, or a string that matches the pattern.
pub fn quantity_schema(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "anyOf": [{ "type": "integer" }, { "type": "string" }],
        "pattern": PATTERN,
        "maxLength": 64,
        "x-kubernetes-int-or-string": true,
    })
}

/// A text that is not a quantity, or is out of range.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a quantity: write a number with a unit, such as 500m, 2Gi or 10G")]
pub struct InvalidQuantity(pub String);

/// Returns the value of `quantity` as an integer, rounded up. For a storage size these are bytes.
///
/// # Errors
/// [`InvalidQuantity`] if it is malformed, negative, or greater than 2^63-1.
pub fn value(quantity: &Quantity) -> Result<u64, InvalidQuantity> {
    amount(quantity).map(|amount| amount.ceil() as u64)
}

/// Returns the value of `quantity` with its fraction, such as 0.5 for `500m`.
///
/// # Errors
/// As [`value`].
pub fn amount(quantity: &Quantity) -> Result<f64, InvalidQuantity> {
    let invalid = || InvalidQuantity(quantity.0.clone());
    let text = quantity.0.trim_start_matches('+');
    let end = text.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(text.len());
    let (number, suffix) = text.split_at(end);
    let number: f64 = number.parse().map_err(|_| invalid())?;
    let factor = match suffix {
        "n" => 1e-9,
        "u" => 1e-6,
        "m" => 1e-3,
        "" => 1.0,
        "k" => 1e3,
        "M" => 1e6,
        "G" => 1e9,
        "T" => 1e12,
        "P" => 1e15,
        "E" => 1e18,
        "Ki" => 2f64.powi(10),
        "Mi" => 2f64.powi(20),
        "Gi" => 2f64.powi(30),
        "Ti" => 2f64.powi(40),
        "Pi" => 2f64.powi(50),
        "Ei" => 2f64.powi(60),
        _ => {
            let exponent: i32 =
                suffix.strip_prefix(['e', 'E']).and_then(|e| e.parse().ok()).ok_or_else(invalid)?;
            10f64.powi(exponent)
        }
    };
    let product = number * factor;
    if product.is_finite() && product < i64::MAX as f64 { Ok(product) } else { Err(invalid()) }
}

/// Returns a number of bytes as a quantity, in the largest binary unit without a fraction.
pub fn from_bytes(bytes: u64) -> Quantity {
    let units = ["", "Ki", "Mi", "Gi", "Ti", "Pi", "Ei"];
    let power = if bytes == 0 { 0 } else { bytes.trailing_zeros() as usize / 10 };
    let unit = units.get(power).copied().unwrap_or_default();
    Quantity(format!("{}{unit}", bytes >> (10 * power)))
}

// Former names.
pub use self::{InvalidQuantity as BadQuantity, value as units};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_of_suffix_is_parsed() {
        for (text, want) in [
            ("1", 1),
            ("+10Gi", 10 << 30),
            ("1.5Gi", 1536 << 20),
            ("500m", 1),
            ("2k", 2000),
            ("1e3", 1000),
            ("1E2", 100),
            ("1E", 1_000_000_000_000_000_000),
            (".5Ki", 512),
        ] {
            assert_eq!(value(&Quantity(text.into())), Ok(want), "{text}");
        }
    }

    #[test]
    fn bytes_are_written_in_the_largest_unit_without_a_fraction() {
        for (bytes, want) in [
            (0, "0"),
            (1, "1"),
            (1000, "1000"),
            (1 << 10, "1Ki"),
            (10 << 30, "10Gi"),
            (1536 << 20, "1536Mi"),
            (10_000_000_000, "9765625Ki"),
            (1 << 63, "8Ei"),
        ] {
            assert_eq!(from_bytes(bytes).0, want);
        }
    }

    #[test]
    fn invalid_quantities_are_rejected() {
        for text in ["", "Gi", "-1", "1 Gi", "1gi", "1.2.3", "10E", "1e99", "ten"] {
            assert!(value(&Quantity(text.into())).is_err(), "{text}");
        }
    }
}
