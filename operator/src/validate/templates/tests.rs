use k8s_openapi::api::core::v1::PodTemplateSpec;
use metafs_crds::MetadataCluster;
use serde_json::{Value, json};

use super::{PodKind, reserved};
use crate::build::{self, PodCounts};
use crate::config::Settings;
use crate::security_state::TlsStage;
use crate::upgrade_record::{AcceptedSpec, UpgradeRecord};
use crate::validate::tests::{config, resource};
use crate::validate::{ValidatedCluster, fallback, validate};

/// A resource with every kind of pod, and with all that adds to pods.
fn declared(templates: &Value) -> MetadataCluster {
    let spec = json!({
        "templates": templates,
        "external": { "type": "NodePort" },
        "access": { "networkPolicy": false },
        "dataNodes": {
            "storage": { "disks": 2 },
            "balancer": { "principal": "hdfs@X", "keytabSecret": { "name": "hdfs" } },
        },
        "backup": {
            "mode": "AsyncUpload",
            "s3": { "bucket": "backups" },
            "podIdentity": { "roleArn": "arn:aws:iam::123456789012:role/metafs" },
            "blocks": { "enabled": true, "workers": {} },
        },
        "security": { "kerberos": {
            "principal": "nn/_HOST@X", "keytabSecret": { "name": "nn" },
            "httpPrincipal": "HTTP/_HOST@X", "krb5Conf": "",
            "dataNodePrincipal": "dn/_HOST@X", "dataNodeKeytabSecret": { "name": "dn" },
        } },
    });
    resource(serde_json::from_value(spec).unwrap())
}

fn checked(
    templates: &Value,
    allow_privileged_templates: bool,
) -> Result<ValidatedCluster, String> {
    let config = Settings { allow_privileged_templates, ..config() };
    validate(&declared(templates), &config, UpgradeRecord::default()).map_err(|e| e.to_string())
}

fn pods(mut cluster: ValidatedCluster) -> Vec<(PodKind, PodTemplateSpec)> {
    cluster.declared_image = "metafs:next".into();
    (cluster.security.spec, cluster.security.stage) =
        (cluster.declared_security.clone(), TlsStage::Require);
    let counts = PodCounts { voters: 3, read_replicas: 1, datanodes: 3 };
    let objects = build::objects(&cluster, counts).unwrap();
    let of_pod = |pod| serde_json::from_value(json!(pod)).unwrap();
    vec![
        (PodKind::Server, objects.stateful_set.spec.unwrap().template),
        (PodKind::Server, objects.read_replicas.unwrap().stateful_set.spec.unwrap().template),
        (
            PodKind::DataNode,
            objects.datanodes.unwrap().pools.remove(0).stateful_set.spec.unwrap().template,
        ),
        (PodKind::Worker, objects.workers.unwrap().deployment.spec.unwrap().template),
        (PodKind::Balancer, of_pod(build::datanodes::balancer::pod(&cluster, counts, "run"))),
        (PodKind::ImageCheck, of_pod(objects.image_check)),
    ]
}

fn with_sidecar(mut fields: Value) -> Value {
    (fields["name"], fields["image"]) = (json!("s"), json!("logs:1"));
    json!({ "sidecars": [fields] })
}

#[test]
fn all_that_the_operator_puts_into_a_pod_is_reserved() {
    for (kind, pod) in pods(checked(&Value::Null, false).unwrap()) {
        let (metadata, spec) = (pod.metadata.unwrap(), pod.spec.unwrap());
        let check = |is_reserved: bool, name: &str| assert!(is_reserved, "{kind:?}: {name}");
        for (key, _) in metadata.labels.iter().chain(&metadata.annotations).flatten() {
            check(reserved::is_key(key) && key != crate::names::TEMPLATE, key);
        }
        assert_eq!(spec.init_containers, None);
        for container in spec.containers {
            check(reserved::is_container(&container.name), &container.name);
            for variable in container.env.iter().flatten() {
                check(reserved::is_variable(kind, &variable.name), &variable.name);
            }
            for mount in container.volume_mounts.iter().flatten() {
                check(reserved::is_volume(&mount.name), &mount.name);
                check(reserved::path_at(kind, &mount.mount_path).is_some(), &mount.mount_path);
            }
            for port in container.ports.into_iter().flatten() {
                let name = port.name.unwrap();
                check(
                    reserved::is_port(port.container_port) && reserved::is_port_name(&name),
                    &name,
                );
            }
        }
    }
}

#[test]
fn each_kind_of_pod_gets_its_own_template_and_a_sidecar_gets_no_credentials() {
    let mut templates = json!({ "pods": { "labels": { "team": "storage", "kind": "any" } } });
    for (kind, field, _) in super::pod_templates(&mut Default::default()) {
        templates[field.trim_start_matches("spec.templates.")] = json!({
            "labels": { "kind": format!("{kind:?}") },
            "env": [{ "name": "TZ", "value": "UTC" }],
            "javaOptions": Vec::from_iter(kind.runs_java().then_some("-Xmx1g")),
            "volumes": [{ "name": "dumps", "emptyDir": {} }],
            "volumeMounts": [{ "name": "dumps", "mountPath": "/dumps" }],
            "sidecars": [{ "name": "logs", "image": "logs:1" }],
        });
    }
    for (kind, pod) in pods(checked(&templates, false).unwrap()) {
        let (labels, spec) = (pod.metadata.unwrap().labels.unwrap(), pod.spec.unwrap());
        assert_eq!([&labels["team"], &labels["kind"]], ["storage", &format!("{kind:?}")]);
        let main = json!(spec.containers).to_string();
        assert!(main.contains("UTC") && main.contains("/dumps"), "{main}");
        assert_eq!(main.contains("krb5.conf -Xmx1g"), kind.runs_java(), "{main}");
        assert_eq!(spec.volumes.unwrap().last().unwrap().name, "dumps");
        let sidecar = &spec.init_containers.unwrap()[0];
        assert_eq!(sidecar.restart_policy.as_deref(), Some("Always"));
        assert!(sidecar.env.is_none() && sidecar.volume_mounts.is_none());
    }
}

#[test]
fn an_override_or_a_mistake_is_refused_with_its_field_even_with_privileges() {
    let mount = |path| json!({ "volumeMounts": [{ "name": "v", "mountPath": path }] });
    let key = json!({ "secretKeyRef": { "name": "demo-cluster", "key": "key" } });
    let of_datanodes = [
        (json!({ "env": [{ "name": "METAFS_NAME" }] }), "env[METAFS_NAME]"),
        (json!({ "env": [{ "name": "HADOOP_OPTS" }] }), "env[HADOOP_OPTS]"),
        (json!({ "env": [{ "name": "A" }, { "name": "A" }] }), "env[A]: is listed twice"),
        (json!({ "env": [{ "name": "A", "valueFrom": key }] }), "env[A].valueFrom"),
        (json!({ "javaOptions": ["-Dsun.net.inetaddr.ttl=9"] }), "javaOptions"),
        (json!({ "javaOptions": ["-Da=b c"] }), "javaOptions"),
        (json!({ "volumes": [{ "name": "disk7", "emptyDir": {} }] }), "volumes[disk7].name"),
        (json!({ "volumes": [{ "name": "v", "nfs": {} }] }), "volumes[v]: needs exactly one"),
        (
            json!({ "volumes": [{ "name": "v", "secret": { "secretName": "demo-authority" } }] }),
            "volumes[v].secret",
        ),
        (mount("/"), "volumeMounts[v].mountPath"),
        (mount("/etc/"), "volumeMounts[v].mountPath"),
        (mount("/disks/0/current"), "volumeMounts[v].mountPath"),
        (mount("/x/../disks"), "volumeMounts[v].mountPath"),
        (mount("//disks"), "volumeMounts[v].mountPath"),
        (mount("/disks2"), "volumeMounts[v].name"),
        (json!({ "sidecars": [{ "name": "datanode", "image": "i" }] }), "sidecars[datanode].name"),
        (with_sidecar(json!({ "ports": [{ "containerPort": 9866 }] })), "sidecars[s].ports[9866]"),
        (
            with_sidecar(json!({ "volumeMounts": [{ "name": "tmp", "mountPath": "/t" }] })),
            "sidecars[s].volumeMounts[tmp].readOnly",
        ),
        (
            with_sidecar(json!({ "volumeMounts": [{ "name": "security", "mountPath": "/t" }] })),
            "sidecars[s].volumeMounts[security].name",
        ),
    ];
    let others = [
        ("pods", json!({ "labels": { "metafs.dev/cluster": "other" } }), "labels[metafs.dev/"),
        ("servers", json!({ "javaOptions": ["-Xmx1g"] }), "javaOptions"),
        ("services", json!({ "labels": { "a/b/c": "" } }), "labels[a/b/c]: the key"),
        ("services", json!({ "externalIPs": ["host"] }), "externalIPs"),
        ("claims", json!({ "labels": { "a": "b c" } }), "labels[a]: the value"),
        ("claims", json!({ "annotations": { "metafs.dev/replace": "" } }), "annotations"),
        ("claims", json!({ "annotations": { "argocd.argoproj.io/sync-options": "" } }), "annot"),
    ];
    let of_datanodes = of_datanodes.map(|(template, field)| ("dataNodes", template, field));
    for (part, template, field) in of_datanodes.into_iter().chain(others) {
        let error = checked(&json!({ part: template }), true).unwrap_err();
        assert!(error.starts_with(&format!("spec.templates.{part}.{field}")), "{error}");
    }
}

#[test]
fn a_privilege_needs_the_charts_value_and_ends_when_the_value_is_withdrawn() {
    let context = |context| with_sidecar(json!({ "securityContext": context }));
    let volume = |source: &str, value| json!({ "volumes": [{ "name": "v", source: value }] });
    let profile = json!({ "container.apparmor.security.beta.kubernetes.io/s": "unconfined" });
    let labelled = json!({ "workers": { "labels": { "team": "storage" } } });
    for (part, template, field) in [
        ("servers", json!({ "hostNetwork": true }), "hostNetwork"),
        ("workers", json!({ "hostPID": true, "labels": { "team": "storage" } }), "hostPID"),
        ("imageCheck", json!({ "hostIPC": true }), "hostIPC"),
        ("dataNodes", volume("hostPath", json!({ "path": "/mnt" })), "hostPath"),
        ("servers", volume("persistentVolumeClaim", json!({ "claimName": "c" })), "Claim"),
        ("servers", context(json!({ "privileged": true })), "privileged"),
        ("servers", context(json!({ "allowPrivilegeEscalation": true })), "Escalation"),
        ("servers", context(json!({ "runAsUser": 0 })), "runAsUser"),
        ("servers", context(json!({ "runAsNonRoot": false })), "runAsNonRoot"),
        ("servers", context(json!({ "capabilities": { "add": ["NET_ADMIN"] } })), "add"),
        (
            "servers",
            with_sidecar(json!({ "ports": [{ "containerPort": 1, "hostPort": 1 }] })),
            "hostPort",
        ),
        ("pods", json!({ "annotations": profile }), "kubernetes.io/s]"),
        ("services", json!({ "externalIPs": ["192.0.2.1"] }), "externalIPs"),
    ] {
        let mut templates = labelled.clone();
        templates[part] = template;
        let error = checked(&templates, false).unwrap_err();
        assert!(error.starts_with(&format!("spec.templates.{part}.")), "{error}");
        assert!(error.contains(&format!("{field}: needs the value allowPrivileged")), "{error}");

        let built = |cluster: ValidatedCluster| {
            (build::templates::service(&cluster, build::services::active(&cluster)), pods(cluster))
        };
        let plain = built(checked(&labelled, false).unwrap());
        assert_ne!(built(checked(&templates, true).unwrap()), plain, "{field}");
        let resource = declared(&templates);
        let record = UpgradeRecord { accepted: AcceptedSpec::of(&resource), ..Default::default() };
        assert_eq!(built(fallback::last_accepted(&resource, &config(), &record).unwrap()), plain);
    }
}

#[test]
fn a_template_does_not_open_the_network_of_a_default_cluster() {
    let config = Settings { allow_privileged_templates: true, ..config() };
    for (templates, needed) in [
        (json!({ "servers": { "hostNetwork": true } }), "spec.access.networkPolicy"),
        (json!({ "servers": { "hostNetwork": true } }), "spec.security"),
        (json!({ "services": { "externalIPs": ["192.0.2.1"] } }), "spec.security"),
    ] {
        let access = json!({ "networkPolicy": needed != "spec.security" });
        let spec =
            serde_json::from_value(json!({ "templates": templates, "access": access })).unwrap();
        let error = validate(&resource(spec), &config, UpgradeRecord::default()).unwrap_err();
        assert!(error.to_string().contains(needed), "{error}");
    }
}

#[test]
fn the_examples_of_the_manual_are_valid() {
    let pages = [
        include_str!("../../../../docs/operate/templates.md"),
        include_str!("../../../../docs/operate/teams.md"),
        include_str!("../../../../docs/use/snapshots.md"),
    ];
    for example in pages.iter().flat_map(|page| page.split("```yaml\nspec:\n").skip(1)) {
        let example: Value = serde_yaml::from_str(example.split("```").next().unwrap()).unwrap();
        let resource = resource(serde_json::from_value(example.clone()).unwrap());
        validate(&resource, &config(), UpgradeRecord::default()).unwrap();
        for field in ["templates", "teams", "snapshotSchedules"] {
            assert_eq!(json!(resource.spec)[field], example[field], "a field is unknown");
        }
    }
}

#[test]
fn another_template_of_the_balancer_starts_another_run() {
    let run_id = |templates| {
        let cluster = checked(&templates, false).unwrap();
        let spec = cluster.datanodes.as_ref().unwrap().balancer().unwrap();
        build::datanodes::balancer::run_id(&cluster, spec, &[].into())
    };
    assert_ne!(run_id(json!({ "balancer": with_sidecar(json!({})) })), run_id(Value::Null));
    assert_eq!(run_id(json!({ "servers": with_sidecar(json!({})) })), run_id(Value::Null));
}
