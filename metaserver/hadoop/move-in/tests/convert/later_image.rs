//! Replaces the namespace of a following cluster with a later image.

use metafs_namespace::export::Importer;
use metafs_namespace::hdfs_tokens::{HdfsToken, TokenPage};
use metafs_namespace::move_in::later_image::LaterImage;
use metafs_namespace::tokens::TokenOp;
use metafs_namespace::{Action, Format, FsError, Op, Reply, keys, read_state};

use crate::cluster::Cluster;
use crate::samples::Sample;

impl Cluster {
    fn image(&self, txid: u64) -> LaterImage {
        LaterImage::of(self.view().block_pool().unwrap().unwrap(), txid)
    }

    /// Returns whether more steps are needed.
    fn make_room(&mut self, image: LaterImage) -> Result<bool, FsError> {
        let reply = self.apply(Op::MakeRoom { image: Box::new(image), max_rows: 50 })?;
        Ok(matches!(reply, Reply::Progress { more: true, .. }))
    }

    fn make_all_room(&mut self, txid: u64) {
        while self.make_room(self.image(txid)).unwrap() {
            for action in [Action::Serve, Action::Command, Action::Assess, Action::CleanUp] {
                assert!(!self.view().allows(action).unwrap());
            }
        }
    }

    fn assert_same_namespace(&self, other: &Self) {
        let [own, other] = [self, other].map(|cluster| {
            let mut rows = cluster.rows.rows.clone();
            rows.retain(|key, _| ![keys::STATE_KEY, keys::TIME_JUMPS_KEY].contains(&&key[..]));
            (read_state(&cluster.rows).unwrap(), rows)
        });
        assert_eq!(own, other);
    }
}

#[test]
fn a_later_image_gives_the_rows_of_a_first_import_however_often_it_is_requested() {
    for images in [Sample::of("3.5.0"), Sample::of("tokens")] {
        let [.., older, newer] = &images[..] else { panic!("too few images") };
        let (export, txid) = (newer.export().unwrap().0, newer.image.txid);
        let (mut complete, mut interrupted) = (older.imported(), Cluster::new());
        let tokens = vec![HdfsToken { id: [7; 16], key_id: 1, expires_ms: 2 }];
        let page = TokenPage { txid: older.image.txid, tokens, is_last: true, gives_up: false };
        complete.apply(Op::Tokens(TokenOp::LoadHdfs(page))).unwrap();
        interrupted.import(&older.export().unwrap().0, 2);
        for mut cluster in [complete, interrupted] {
            for chunks in [0, 2, usize::MAX] {
                cluster.make_all_room(txid);
                if cluster.view().is_importing() {
                    cluster.import(&export, chunks);
                }
                let before = cluster.clone();
                assert_eq!(cluster.make_room(cluster.image(txid)), Ok(false));
                cluster.assert_same_namespace(&before);
            }
            assert_eq!(cluster.make_room(cluster.image(older.image.txid)), Ok(false));
            cluster.assert_same_namespace(&Cluster::following(&export));
        }
    }
}

#[test]
fn only_a_following_cluster_accepts_an_image_and_only_the_named_one_of_its_hdfs() {
    let export = Sample::of("3.5.0")[0].export().unwrap().0;
    let mut cluster = Cluster::following(&export);
    let later = cluster.image(9000);
    for (mut cluster, image, words) in [
        (cluster.clone(), LaterImage { namespace_id: 1, ..later.clone() }, "another HDFS"),
        (cluster.clone(), LaterImage { pool_id: "BP-2".into(), ..later.clone() }, "another HDFS"),
        (Cluster::serving(&export), later.clone(), "Only a cluster that follows"),
        (Cluster::new(), later, "Only a cluster that follows"),
    ] {
        let before = cluster.clone();
        assert!(cluster.make_room(image).unwrap_err().message.contains(words), "{words}");
        cluster.assert_same_namespace(&before);
    }
    cluster.make_all_room(9000);
    assert!(cluster.make_room(cluster.image(8999)).unwrap_err().message.contains("image 9000"));
    let mut importer = Importer::new(Format::NEWEST, usize::MAX);
    importer.push(&export).unwrap();
    let error = cluster.apply(Op::Import(importer.finish().unwrap())).unwrap_err();
    assert!(error.message.contains("awaits the image 9000"), "{error}");
}
