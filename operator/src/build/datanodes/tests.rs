use metafs_crds::DataNodes;

use crate::build::{PodCounts, objects};
use crate::decide::datanodes::tests::spec;
use crate::observe::datanodes::rack;
use crate::validate::datanodes::ValidatedDataNodes;
use crate::validate::tests::valid;
use crate::view::datanodes::Rack;

fn with_property(name: &str, value: &str) -> DataNodes {
    DataNodes { hdfs_site: [(name.into(), value.into())].into(), ..DataNodes::default() }
}

#[test]
fn properties_restart_the_datanodes_and_numbers_of_pods_do_not() {
    let build = |datanodes, voters| {
        let pods = PodCounts { voters, read_replicas: 0, datanodes: 3 };
        let built = objects(&valid(spec(datanodes)), pods).unwrap().datanodes.unwrap();
        let site = built.config.data.unwrap().remove("hdfs-site.xml").unwrap();
        (built.stateful_set.spec.unwrap().template, site)
    };
    let (template, _) = build(DataNodes::default(), 3);
    let (scaled, site) = build(DataNodes { replicas: 9, ..DataNodes::default() }, 5);
    assert_eq!(scaled, template);
    assert!(site.contains("demo-4.demo-members"), "{site}");
    let (changed, site) = build(with_property("a", "<b>"), 3);
    assert_ne!(changed, template);
    assert!(site.contains("<name>a</name><value>&lt;b&gt;</value>"), "{site}");
}

#[test]
fn metrics_are_switched_on_without_a_restart() {
    let templates = [false, true].map(|is_on| {
        let mut cluster = valid(spec(DataNodes::default()));
        cluster.datanode_metrics = is_on;
        let pods = PodCounts { voters: 3, read_replicas: 0, datanodes: 3 };
        let built = super::objects(&cluster, pods).unwrap();
        let property = "hadoop.prometheus.endpoint.enabled</name><value>true";
        assert_eq!(built.config.data.unwrap()["hdfs-site.xml"].contains(property), is_on);
        built.stateful_set
    });
    assert_eq!(templates[0], templates[1]);
}

#[test]
fn pods_name_no_user_if_the_platform_assigns_it() {
    for is_assigned in [false, true] {
        let mut cluster = valid(spec(DataNodes::default()));
        cluster.assigned_user_ids = is_assigned;
        let server = crate::build::pod::template(&cluster, crate::names::Group::Voters, "h");
        let datanode = super::pod::template(&cluster, &DataNodes::default());
        assert_eq!(format!("{datanode:?}").contains("/etc/passwd"), !is_assigned);
        for template in [server, datanode] {
            let context = template.spec.unwrap().security_context.unwrap();
            let ids = [context.run_as_user, context.run_as_group, context.fs_group];
            assert_eq!(ids, [(!is_assigned).then_some(65532); 3]);
            assert_eq!(context.run_as_non_root, Some(true));
        }
    }
}

#[test]
fn properties_of_the_operator_and_control_characters_are_rejected() {
    for (name, value) in [(" dfs.datanode.data.dir", "/tmp"), ("a", "\0")] {
        let error = ValidatedDataNodes::new(with_property(name, value)).unwrap_err().to_string();
        assert!(error.starts_with("spec.dataNodes.hdfsSite: remove"), "{error}");
    }
}

#[test]
fn a_rack_has_one_level_for_each_label() {
    let labels = [("zone".into(), "a".into())].into();
    let keys = ["zone".into(), "row".into()];
    assert_eq!(rack(&keys, &labels), Rack::Path("/a/default-rack".into()));
    assert_eq!(rack(&[], &labels), Rack::Default);
}

fn config_file(datanodes: DataNodes, name: &str) -> String {
    let pods = PodCounts { voters: 3, read_replicas: 0, datanodes: 3 };
    let built = objects(&valid(spec(datanodes)), pods).unwrap().datanodes.unwrap();
    built.config.data.unwrap().remove(name).expect(name)
}

#[test]
fn a_datanode_survives_failed_disks_unless_the_user_sets_a_limit() {
    let name = "dfs.datanode.failed.volumes.tolerated";
    for (datanodes, value) in [(DataNodes::default(), "-1"), (with_property(name, "0"), "0")] {
        let site = config_file(datanodes, "hdfs-site.xml");
        let last = site.lines().rfind(|line| line.contains(name)).expect(name);
        assert!(last.contains(&format!("<value>{value}</value>")), "{last}");
    }
}

#[test]
fn java_gets_a_bounded_number_of_files_and_half_of_the_memory_limit() {
    // A test can neither raise its limit of open files nor choose its cgroup.
    let script = config_file(DataNodes::default(), "hadoop-env.sh")
        .replace("=1048576", "=512")
        .replace("/sys/fs/cgroup/memory.max", "<($MEMORY)");
    for (files, memory, expected) in
        [(1000, "echo 2147483648", "512 1024m"), (300, "echo max", "300"), (512, "false", "512")]
    {
        let script =
            format!("ulimit -n {files}\n{script}\necho $(ulimit -Hn) $HADOOP_HEAPSIZE_MAX");
        let mut bash = std::process::Command::new("bash");
        bash.args(["-ec", &script]).env("MEMORY", memory).env_remove("HADOOP_HEAPSIZE_MAX");
        let output = bash.output().unwrap();
        assert_eq!(String::from_utf8_lossy(&output.stdout).trim(), expected, "{output:?}");
    }
}

/// Another template would restart all DataNodes at an upgrade of the operator.
#[test]
fn the_pod_template_is_that_of_0_1_0() {
    let datanodes = DataNodes { image: "apache/hadoop:3.4.2".into(), ..DataNodes::default() };
    let template = super::pod::template(&valid(spec(datanodes.clone())), &datanodes);
    let text = serde_json::to_string(&template).unwrap();
    assert_eq!(crate::build::hash::hash(&text), "53d06da13cb8ce67", "{text}");
}
