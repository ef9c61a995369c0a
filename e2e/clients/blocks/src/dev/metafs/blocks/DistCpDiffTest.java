package dev.metafs.blocks;

import org.junit.Test;

/** The short form of the campaign distcp-diff. */
public class DistCpDiffTest extends ClusterTest {
  @Test
  public void copiesFromAndToANameNodeStayCurrentWhileLeadersAreKilled() throws Exception {
    new DistCpDiffCampaign(cluster, 1).run(0, line -> {});
  }
}
