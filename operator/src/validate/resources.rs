//! Checks the quantities of CPU and memory. Definitions before 0.3.0 admitted any text.

use k8s_openapi::api::core::v1::ResourceRequirements;
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use metafs_crds::quantity::{self, InvalidQuantity};

use super::invalid::Invalid;

/// # Errors
/// The first quantity that no pod can have.
pub fn check(field: &str, resources: &ResourceRequirements) -> Result<(), Invalid> {
    for (kind, list) in [("requests", &resources.requests), ("limits", &resources.limits)] {
        for (name, Quantity(text)) in list.iter().flatten() {
            // Kubernetes ignores spaces around a quantity, and reads a missing number as 0.
            let plain = Quantity(format!("0{}", text.trim().trim_start_matches('+')));
            if quantity::amount(&plain).is_err() {
                let message = InvalidQuantity(text.clone()).to_string();
                return Err(Invalid::field(format!("{field}.{kind}.{name}"), message));
            }
        }
    }
    Ok(())
}
