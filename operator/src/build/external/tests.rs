use serde_json::{Value, from_value};

use super::*;
use crate::build::PodCounts;
use crate::security_state::TlsStage;
use crate::upgrade_record::UpgradeRecord;
use crate::validate::tests::{config, resource, valid};
use crate::validate::validate;

struct World(ValidatedCluster, FetchedObjects);

impl World {
    /// A server on the node a, and a DataNode on b.
    fn new(external: Value, security: Value) -> Self {
        let spec = json!({ "replicas": 1, "external": external, "security": security });
        let mut cluster = valid(from_value(spec).unwrap());
        cluster.security.spec = cluster.declared_security.clone();
        cluster.security.needs_policies = cluster.security.spec.is_without_kdc();
        let mut world = Self(cluster, FetchedObjects::default());
        world.1.external.nodes =
            [("a", "192.0.2.1"), ("b", "192.0.2.2")].map(|(a, b)| (a.into(), b.into())).into();
        world.place("a", "b", json!({}));
        world
    }

    fn place(&mut self, server: &str, datanode: &str, annotations: Value) {
        let pod = |name, node| {
            let metadata = json!({ "name": name, "annotations": annotations });
            vec![from_value(json!({ "metadata": metadata, "spec": { "nodeName": node } })).unwrap()]
        };
        (self.1.pods, self.1.datanodes.pods) =
            (pod("demo-0", server), pod("demo-datanode-0", datanode));
        self.0.endpoints = endpoints(&self.0, &self.1);
        for mut service in services(&self.0, &self.1) {
            for port in service.spec.as_mut().unwrap().ports.as_mut().unwrap() {
                port.node_port = Some(22000 + port.port);
            }
            self.1.external.services.insert(service.name_any(), service);
        }
        self.0.endpoints = endpoints(&self.0, &self.1);
    }

    fn hosts(&self) -> Vec<&str> {
        self.0.endpoints[1..]
            .iter()
            .filter_map(|own| Some(&own.address.as_ref()?.host[..]))
            .collect()
    }

    fn site(&self) -> Option<String> {
        config_map(&self.0, PodCounts::new(&self.0, &self.1))?.data?.remove("hdfs-site.xml")
    }
}

#[test]
fn a_server_keeps_the_address_of_its_first_node_and_a_datanode_follows_its_pod() {
    let mut world =
        World::new(json!({ "type": "NodePort", "allowUnauthenticated": true }), json!({}));
    assert_eq!(world.hosts(), ["192.0.2.1", "192.0.2.2"]);
    let site = world.site().unwrap();
    assert!(site.contains(">192.0.2.1:30020<") && site.contains(">192.0.2.1:31870<"), "{site}");
    assert!(!site.contains("cluster.local"), "{site}");

    world.place("b", "a", json!({}));
    assert_eq!(world.hosts(), ["192.0.2.1", "192.0.2.1"]);
    world.1.external.nodes.remove("a");
    world.place("b", "a", json!({}));
    assert_eq!(world.hosts(), ["192.0.2.2"]);
}

#[test]
fn a_name_is_given_out_only_when_its_load_balancer_exists() {
    let spec = json!({
        "type": "LoadBalancer", "allowUnauthenticated": true, "host": "{pod}.example.com",
        "annotations": { "dns": "{pod}.example.com" },
    });
    let mut world = World::new(spec, json!({}));
    assert_eq!((world.hosts(), world.site()), (vec![], None));

    let service = world.1.external.services.get_mut("demo-0-external").unwrap();
    assert_eq!(service.annotations()["dns"], "demo-0.example.com");
    service.status =
        from_value(json!({ "loadBalancer": { "ingress": [{ "ip": "192.0.2.9" }] } })).unwrap();
    world.0.endpoints = endpoints(&world.0, &world.1);
    assert!(world.site().unwrap().contains(">demo-0.example.com:8020<"));
    assert_eq!(
        Vec::from_iter(endpoints::addresses(&world.0.endpoints).data_nodes.into_values()),
        [None]
    );
}

#[test]
fn services_open_when_all_pods_authenticate_and_only_with_ports_that_check_tokens() {
    let mut world = World::new(json!({ "type": "NodePort" }), json!({ "serviceAccounts": {} }));
    let closed = services(&world.0, &world.1);
    assert!(closed.iter().all(|service| !exposes_more(service, &Service::default())));

    world.place("a", "b", json!({ names::AUTHENTICATION: "any" }));
    let open = services(&world.0, &world.1);
    assert!(open.iter().zip(&closed).all(|(open, closed)| exposes_more(open, closed)));
    let ports = open.into_iter().flat_map(|service| service.spec.unwrap().ports.unwrap());
    assert_eq!(
        json!(Vec::from_iter(ports.map(|port| port.target_port))),
        json!([8021, 8021, 9866])
    );
}

#[test]
fn a_wrong_field_is_named() {
    for (field, value) in [
        ("allowUnauthenticated", json!(false)),
        ("adminApi", json!(true)),
        ("host", json!("hdfs.example.com")),
        ("host", json!("{pod}.example.com:8020")),
        ("loadBalancerSourceRanges", json!(["10.0.0.0"])),
        ("annotations", json!({ "metafs.dev/external-node": "a" })),
    ] {
        let mut external = json!({ "type": "LoadBalancer", "allowUnauthenticated": true });
        external[field] = value;
        let resource = resource(from_value(json!({ "external": external })).unwrap());
        let error =
            validate(&resource, &config(), UpgradeRecord::default()).unwrap_err().to_string();
        assert!(error.starts_with(&format!("spec.external.{field}: ")), "{error}");
    }
}

#[test]
fn a_first_node_port_fixes_the_ports_of_the_servers() {
    let spec = json!({ "type": "NodePort", "allowUnauthenticated": true, "firstNodePort": 30000 });
    let World(cluster, fetched) = World::new(spec, json!({}));
    let ports =
        services(&cluster, &fetched).into_iter().flat_map(|own| own.spec.unwrap().ports.unwrap());
    assert_eq!(
        Vec::from_iter(ports.filter_map(|port| port.node_port)),
        [30000, 30001, 30003, 30004]
    );
}

#[test]
fn the_admin_api_is_open_only_while_all_servers_demand_a_certificate() {
    let spec = json!({
        "type": "NodePort", "allowUnauthenticated": true, "adminApi": true, "firstNodePort": 30000,
    });
    let mut world = World::new(spec, json!({ "allowSignedAdminCalls": false }));
    let mut step = |stage, is_rolled_out: bool| {
        world.0.security.stage = stage;
        let hash = server_hash(&world.0).filter(|_| is_rolled_out).unwrap_or_default();
        world.place("a", "b", json!({ names::SECURITY_HASH: hash }));
        let ports = services(&world.0, &world.1).into_iter().flat_map(|own| own.spec?.ports);
        let ports = Vec::from_iter(ports.flatten().filter_map(|port| port.node_port));
        let rules = crate::build::network_policy::build(&world.0).unwrap().spec.unwrap().ingress;
        let is_admitted = json!(rules.unwrap().last()).to_string().contains("8031");
        let mut files = config_map(&world.0, PodCounts::new(&world.0, &world.1)).unwrap().data;
        (ports, is_admitted, files.as_mut().unwrap().remove(external::ADMIN_SERVERS))
    };
    let for_clients = Vec::from_iter(30000..=30005);
    let line = "demo-0.demo-members.data.svc.cluster.local:8031 192.0.2.1:30031\n";
    let open = ([&for_clients[..], &[30078]].concat(), true, Some(line.to_owned()));
    let closed = (for_clients, false, None);
    assert_eq!(step(TlsStage::Prefer, true), closed);
    assert_eq!(step(TlsStage::Require, false), closed);
    assert_eq!(step(TlsStage::Require, true), open);
    assert_eq!(step(TlsStage::Require, false), open);
    assert_eq!(step(TlsStage::Prefer, false), closed);
}
