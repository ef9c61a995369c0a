//! The pod template of the DataNodes. It meets the restricted Pod Security Standard.

use k8s_openapi::api::core::v1::{
    Container, EmptyDirVolumeSource, EnvVar, ExecAction, PodSpec, PodTemplateSpec, Probe, Volume,
    VolumeMount,
};
use metafs_crds::DataNodes;

use super::config_map::{PASSWD, POD_NAME, disk_path, restart_hash};
use crate::build::pod::{
    config_volume, mount, pod_metadata, pod_name_variable, restricted_container, restricted_pod,
};
use crate::build::security::pods::secure_datanode;
use crate::names::datanodes as names;
use crate::names::files;
use crate::validate::ValidatedCluster;
use crate::validate::pools::Pool;

const CONFIG_DIR: &str = "/etc/hadoop/conf";
/// A restarted server has a new address, so Java must not cache names for long.
const JAVA_OPTIONS: &str = "-XX:MaxRAMPercentage=50.0 -XX:+ExitOnOutOfMemoryError \
                            -Dsun.net.inetaddr.ttl=2 -Dsun.net.inetaddr.negative.ttl=2";

pub fn template(cluster: &ValidatedCluster, spec: &DataNodes, pool: &Pool) -> PodTemplateSpec {
    let labels = names::in_pool(names::labels(&cluster.name), pool.name());
    let all = names::selector(&cluster.name);
    let scheduling = pool.spec.scheduling.as_ref().unwrap_or(&spec.scheduling);
    let template = PodTemplateSpec {
        metadata: Some(pod_metadata(labels, names::CONTAINER, &restart_hash(cluster, spec))),
        spec: Some(PodSpec {
            volumes: Some(hadoop_volumes(names::pool_set(&cluster.name, pool.name()))),
            containers: vec![container(cluster, spec, pool)],
            ..restricted_pod(cluster, scheduling, names::in_pool(all.clone(), pool.name()), all)
        }),
    };
    let hosts = names::HostNames::new(&cluster.name, &cluster.namespace, &cluster.cluster_domain);
    secure_datanode(cluster, &hosts.host(&format!("$({POD_NAME})")), template)
}

fn container(cluster: &ValidatedCluster, spec: &DataNodes, pool: &Pool) -> Container {
    let mut container = hadoop_container(cluster, spec, &cluster.security.datanode_ports());
    let disks = pool.disks().map(|(disk, _)| mount(&names::disk(disk), &disk_path(disk), false));
    container.volume_mounts.get_or_insert_default().extend(disks);
    // An upgrade of the operator restarts nothing, so the probe comes with another change.
    let is_probed = pool.unprobed != Some((spec.image.clone(), restart_hash(cluster, spec)));
    Container {
        name: names::CONTAINER.into(),
        command: Some(bash(include_str!("start.sh"))),
        resources: Some(pool.spec.resources.as_ref().unwrap_or(&spec.resources).clone()),
        readiness_probe: Some(registered_probe()),
        liveness_probe: is_probed.then(answering_probe),
        ..container
    }
}

/// The volumes that [`hadoop_container`] mounts.
pub(super) fn hadoop_volumes(config_map: String) -> Vec<Volume> {
    let empty_dir = Some(EmptyDirVolumeSource::default());
    vec![config_volume(config_map), Volume { name: "tmp".into(), empty_dir, ..Volume::default() }]
}

pub(super) fn variable(name: &str, value: &str) -> EnvVar {
    EnvVar { name: name.into(), value: Some(value.into()), ..EnvVar::default() }
}

/// What the containers of DataNodes and of the Balancer have in common.
pub(super) fn hadoop_container(
    cluster: &ValidatedCluster,
    spec: &DataNodes,
    ports: &[(&str, u16)],
) -> Container {
    let mut options = JAVA_OPTIONS.to_owned();
    if cluster.security.spec.kerberos.is_some() {
        options += &format!(" -Djava.security.krb5.conf={}", files::path(files::KRB5_CONF));
    }
    let mut env = vec![
        pod_name_variable(POD_NAME),
        variable("HADOOP_CONF_DIR", CONFIG_DIR),
        variable("HADOOP_LOG_DIR", "/tmp"),
        variable("HADOOP_PID_DIR", "/tmp"),
        variable("HADOOP_OPTS", &options),
    ];
    let mut mounts = vec![mount("config", CONFIG_DIR, true)];
    if cluster.assigned_user_ids {
        // CRI-O adds the user to /etc/passwd unless that is a mount, with its id as its name.
        env.push(variable("HADOOP_USER_NAME", "hdfs"));
    } else {
        let passwd = mount("config", "/etc/passwd", true);
        mounts.push(VolumeMount { sub_path: Some(PASSWD.into()), ..passwd });
    }
    mounts.push(mount("tmp", "/tmp", false));
    Container {
        image: Some(spec.image.clone()),
        env: Some(env),
        volume_mounts: Some(mounts),
        ..restricted_container(cluster, ports)
    }
}

/// Fails if Java has opened its web port, and then answers nothing for five minutes. The request
/// needs no disk, no server and none of the DataNode's locks. The port is closed during the first
/// check of the disks, which may take any time.
fn answering_probe() -> Probe {
    let request = r"GET /jmx?qry=java.lang:type=Memory HTTP/1.0\r\nHost: localhost\r\n\r\n";
    let socket = format!("/dev/tcp/127.0.0.1/{}", names::WEB_PORT);
    let script = format!("exec <>{socket} || exit 0; printf '{request}' >&0 && exec grep HTTP/");
    Probe {
        exec: Some(ExecAction { command: Some(bash(&script)) }),
        period_seconds: Some(30),
        timeout_seconds: Some(25),
        failure_threshold: Some(10),
        ..Probe::default()
    }
}

/// Succeeds once the DataNode has registered with a server. Its ports open before it has read its
/// volumes, and a node drain must not evict the next DataNode then.
fn registered_probe() -> Probe {
    let path = "/jmx?get=Hadoop:service=DataNode,name=DataNodeInfo::BPServiceActorInfo";
    let request = format!(r"GET {path} HTTP/1.0\r\nHost: localhost\r\n\r\n");
    let socket = format!("/dev/tcp/127.0.0.1/{}", names::WEB_PORT);
    let script = format!("exec <>{socket} && printf '{request}' >&0 && grep RUNNING");
    Probe {
        exec: Some(ExecAction { command: Some(bash(&script)) }),
        period_seconds: Some(3),
        timeout_seconds: Some(5),
        failure_threshold: Some(5),
        ..Probe::default()
    }
}

fn bash(script: &str) -> Vec<String> {
    vec!["bash".into(), "-c".into(), script.into()]
}
