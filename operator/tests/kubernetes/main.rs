//! Tests the operator against a real API server and a real StatefulSet controller.
//!
//! The kubelets and the metadata servers are simulated ([`kubelet`], [`servers`]). The operator has
//! exactly the permissions that its chart grants: a test fails if the API server forbids a request.
//!
//! `METAFS_TEST_KUBECONFIG` must name a kubeconfig with administrator permissions, for a control
//! plane (etcd, kube-apiserver, kube-controller-manager) without scheduler and nodes. The tests mostly
//! wait, so run them with `-- --ignored --test-threads=4`.

mod bad_specs;
mod block_backup;
mod datanodes;
mod deletion;
mod evictions;
mod external;
mod formation;
mod harness;
mod healing;
mod kubelet;
mod last_drain;
mod observers;
mod operators;
mod ownership;
mod pools;
mod rbac;
mod rolling;
mod scaling;
mod security;
mod servers;
mod tablestore;
mod templates;
mod upgrades;
mod volumes;
mod watched;
