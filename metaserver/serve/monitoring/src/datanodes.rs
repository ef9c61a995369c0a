//! The lists of DataNodes in the bean NameNodeInfo. Each is a string that contains JSON.

use metafs_datanodes::{AdminState, DatanodeInfo, Registration};
use serde_json::{Map, Value, json};

pub fn lists(all: &[DatanodeInfo]) -> Value {
    let list = |is_listed: fn(&DatanodeInfo) -> bool, fields: fn(&DatanodeInfo) -> Value| {
        let entries = all.iter().filter(|node| is_listed(node)).map(|node| {
            let Registration { host_name, data_port, .. } = &node.registration;
            (format!("{host_name}:{data_port}"), fields(node))
        });
        Value::Object(Map::from_iter(entries)).to_string()
    };
    let serving =
        all.iter().filter(|node| node.is_live && node.admin_state == AdminState::InService);
    let used = serving.map(|node| percent(node.total(|s| s.used), node.total(|s| s.capacity)));
    json!({
        "NodeUsage": json!({"nodeUsage": spread(used.collect())}).to_string(),
        "LiveNodes": list(|node| node.is_live, live),
        "DeadNodes": list(|node| !node.is_live, dead),
        "DecomNodes": list(|node| node.admin_state == AdminState::Decommissioning, leaving),
        "EnteringMaintenanceNodes":
            list(|node| node.admin_state == AdminState::EnteringMaintenance, leaving),
    })
}

pub fn percent(part: u64, whole: u64) -> f64 {
    if whole == 0 { 0.0 } else { part as f64 * 100.0 / whole as f64 }
}

/// Describes how evenly the DataNodes are filled.
fn spread(mut percents: Vec<f64>) -> Value {
    if percents.is_empty() {
        percents.push(0.0);
    }
    percents.sort_by(f64::total_cmp);
    let count = percents.len();
    let mean = percents.iter().sum::<f64>() / count as f64;
    let variance = percents.iter().map(|each| (each - mean).powi(2)).sum::<f64>() / count as f64;
    let values = [percents[0], percents[count / 2], percents[count - 1], variance.sqrt()];
    let [min, median, max, deviation] = values.map(|value| format!("{value:.2}%"));
    json!({"min": min, "median": median, "max": max, "stdDev": deviation})
}

fn live(node: &DatanodeInfo) -> Value {
    let address = node.registration.address();
    let (ip, _) = address.rsplit_once(':').unwrap_or_default();
    let capacity = node.total(|storage| storage.capacity);
    let used = node.total(|storage| storage.used);
    let pool_used = node.total(|storage| storage.block_pool_used);
    json!({
        "xferaddr": address,
        "infoAddr": format!("{ip}:{}", node.registration.http_port),
        "infoSecureAddr": format!("{ip}:{}", node.registration.https_port),
        "location": node.rack,
        "uuid": node.registration.uuid,
        "adminState": state_name(node.admin_state),
        "lastContact": node.silent_ms / 1000,
        "version": &*node.registration.version,
        "capacity": capacity,
        "used": used,
        "usedSpace": used,
        "remaining": node.total(|storage| storage.remaining),
        "nonDfsUsedSpace": node.total(|storage| storage.non_dfs_used),
        "blockPoolUsed": pool_used,
        "blockPoolUsedPercent": percent(pool_used, capacity),
        "numBlocks": node.replicas,
        "volfails": node.failed_volumes,
    })
}

fn dead(node: &DatanodeInfo) -> Value {
    json!({
        "xferaddr": node.registration.address(),
        "location": node.rack,
        "uuid": node.registration.uuid,
        "adminState": state_name(node.admin_state),
        "lastContact": node.silent_ms / 1000,
        "decommissioned": node.admin_state == AdminState::Decommissioned,
    })
}

fn leaving(DatanodeInfo { registration, rack, .. }: &DatanodeInfo) -> Value {
    json!({ "xferaddr": registration.address(), "location": rack, "uuid": registration.uuid })
}

fn state_name(state: AdminState) -> &'static str {
    match state {
        AdminState::InService => "In Service",
        AdminState::Decommissioning => "Decommission In Progress",
        AdminState::Decommissioned => "Decommissioned",
        AdminState::EnteringMaintenance => "Entering Maintenance",
        AdminState::InMaintenance => "In Maintenance",
    }
}
