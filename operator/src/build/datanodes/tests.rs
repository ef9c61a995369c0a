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
