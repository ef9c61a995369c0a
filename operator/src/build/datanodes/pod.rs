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

const CONFIG_DIR: &str = "/etc/hadoop/conf";
/// A restarted server has a new address, so Java must not cache names for long.
const JAVA_OPTIONS: &str = "-XX:MaxRAMPercentage=50.0 -XX:+ExitOnOutOfMemoryError \
                            -Dsun.net.inetaddr.ttl=2 -Dsun.net.inetaddr.negative.ttl=2";

pub fn template(cluster: &ValidatedCluster, spec: &DataNodes) -> PodTemplateSpec {
    let labels = names::labels(&cluster.name);
    let selector = names::selector(&cluster.name);
    let tmp = Volume {
        name: "tmp".into(),
        empty_dir: Some(EmptyDirVolumeSource::default()),
        ..Volume::default()
    };
    let template = PodTemplateSpec {
        metadata: Some(pod_metadata(labels, names::CONTAINER, &restart_hash(cluster, spec))),
        spec: Some(PodSpec {
            volumes: Some(vec![config_volume(names::stateful_set(&cluster.name)), tmp]),
            containers: vec![container(cluster, spec)],
            ..restricted_pod(cluster, &spec.scheduling, selector.clone(), selector)
        }),
    };
    let hosts = names::HostNames::new(&cluster.name, &cluster.namespace, &cluster.cluster_domain);
    secure_datanode(cluster, &hosts.host(&format!("$({POD_NAME})")), template)
}

fn container(cluster: &ValidatedCluster, spec: &DataNodes) -> Container {
    let variable = |name: &str, value: &str| EnvVar {
        name: name.into(),
        value: Some(value.into()),
        ..EnvVar::default()
    };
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
    let disks = 0..spec.storage.disks;
    mounts.extend(disks.map(|disk| mount(&names::disk(disk), &disk_path(disk), false)));
    Container {
        name: names::CONTAINER.into(),
        image: Some(spec.image.clone()),
        command: Some(bash(include_str!("start.sh"))),
        env: Some(env),
        volume_mounts: Some(mounts),
        resources: Some(spec.resources.clone()),
        readiness_probe: Some(registered_probe()),
        ..restricted_container(cluster, &cluster.security.datanode_ports())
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
