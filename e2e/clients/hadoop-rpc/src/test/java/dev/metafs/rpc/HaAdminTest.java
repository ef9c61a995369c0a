package dev.metafs.rpc;

import static dev.metafs.support.Conditions.until;
import static dev.metafs.support.Suite.SERVERS;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import dev.metafs.support.Tools;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.ha.HAServiceProtocol.HAServiceState;
import org.apache.hadoop.hdfs.tools.DFSHAAdmin;
import org.junit.After;
import org.junit.Before;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.Timeout;

/** {@code hdfs haadmin}. */
public class HaAdminTest {
  @Rule public final Timeout timeout = Timeout.seconds(60);

  private static final String MANAGER = "MetadataCluster default/proof";

  private final Configuration conf = Clients.conf(Clients.Provider.CONFIGURED);

  @Before
  @After
  public void rolesAsDeclared() throws Exception {
    SERVERS.applySettings("rolesManagedBy: null");
    String observer = Roles.observer();
    if (Roles.state(observer) == HAServiceState.ACTIVE) {
      SERVERS.metactl("transfer-leader");
    }
    for (String host : SERVERS.hosts) {
      if (Roles.state(host) == HAServiceState.OBSERVER && !host.equals(observer)) {
        haadmin("-transitionToStandby", SERVERS.id(host)).succeeds();
      }
    }
    if (Roles.state(observer) == HAServiceState.STANDBY) {
      haadmin("-transitionToObserver", SERVERS.id(observer)).succeeds();
    }
    Roles.awaitHealthy();
  }

  private Tools.Result haadmin(String... arguments) throws Exception {
    return answering("", arguments);
  }

  private Tools.Result answering(String input, String... arguments) throws Exception {
    return Tools.run(conf, input, DFSHAAdmin::new, arguments);
  }

  private void is(String state, String host) throws Exception {
    haadmin("-getServiceState", SERVERS.id(host)).prints(state);
  }

  /** Returns the forced role of a server that metactl shows, or an empty string. */
  private static String forced(String host) throws Exception {
    JsonNode status = SERVERS.status().at("/members/0/status");
    return status.path("forcedRoles").path(host).asText("");
  }

  @Test
  public void tellsStatesAndHealth() throws Exception {
    is("active", Roles.active());
    is("standby", Roles.standby());
    is("observer", Roles.observer());
    String all = haadmin("-getAllServiceState").succeeds().out();
    assertEquals(all, 3, all.strip().split("\n").length);
    assertTrue(all, all.contains(Roles.observer() + ":8020"));
    for (String host : SERVERS.hosts) {
      haadmin("-checkHealth", SERVERS.id(host)).succeeds();
    }
  }

  @Test
  public void standbyBecomesObserverAndBack() throws Exception {
    String standby = Roles.standby();
    haadmin("-transitionToObserver", SERVERS.id(standby)).succeeds();
    is("observer", standby);
    assertEquals("observer", forced(standby));
    haadmin("-transitionToObserver", SERVERS.id(standby)).succeeds();
    haadmin("-transitionToStandby", SERVERS.id(standby)).succeeds();
    is("standby", standby);
    assertEquals("", forced(standby));
  }

  @Test
  public void observerBecomesStandbyAndBack() throws Exception {
    String observer = Roles.observer();
    haadmin("-transitionToStandby", SERVERS.id(observer)).succeeds();
    is("standby", observer);
    assertEquals("standby", forced(observer));
    haadmin("-transitionToObserver", SERVERS.id(observer)).succeeds();
    is("observer", observer);
    assertEquals("", forced(observer));
  }

  @Test
  public void activeAndObserverDoNotTurnIntoEachOther() throws Exception {
    haadmin("-transitionToObserver", SERVERS.id(Roles.active()))
        .refuses("Cannot transition from 'active' to 'observer'");
    haadmin("-transitionToActive", "--forceactive", SERVERS.id(Roles.observer()))
        .refuses("Cannot transition from 'observer' to 'active'");
  }

  @Test
  public void failover() throws Exception {
    String from = Roles.active();
    String to = Roles.standby();
    haadmin("-failover", SERVERS.id(from), SERVERS.id(to))
        .mentions("Failover from " + SERVERS.id(from) + " to " + SERVERS.id(to) + " successful");
    is("active", to);
    haadmin("-failover", SERVERS.id(to), SERVERS.id(Roles.observer()))
        .refuses("Can't failover to an observer service");
    is("active", to);
    is("observer", Roles.observer());
  }

  @Test
  public void activeSteps() throws Exception {
    String first = Roles.active();
    String second = Roles.standby();
    haadmin("-transitionToActive", SERVERS.id(second)).refuses("is already active");
    haadmin("-transitionToStandby", SERVERS.id(first)).succeeds();
    is("standby", first);
    until("another active server", 10, () -> Roles.active() != null);
    haadmin("-transitionToActive", "--forceactive", SERVERS.id(first)).succeeds();
    is("active", first);
  }

  @Test
  public void managedRolesChangeByForceOnly() throws Exception {
    SERVERS.applySettings("rolesManagedBy: " + MANAGER);
    String standby = Roles.standby();
    String id = SERVERS.id(standby);
    haadmin("-transitionToObserver", id).refuses("spec.observers").refuses(MANAGER);
    haadmin("-transitionToActive", "--forceactive", id).refuses("-forcemanual");
    haadmin("-failover", SERVERS.id(Roles.active()), id).refuses("Failover failed");
    is("standby", standby);
    // haadmin asks for a confirmation.
    answering("n\n", "-transitionToObserver", "-forcemanual", id).refuses("Are you sure");
    is("standby", standby);
    answering("y\n", "-transitionToObserver", "-forcemanual", id).succeeds();
    is("observer", standby);
    assertEquals("observer", forced(standby));
    answering("y\n", "-transitionToStandby", "-forcemanual", id).succeeds();
    is("standby", standby);
    assertEquals("", forced(standby));
  }

  @Test
  public void onlySuperusersMay() throws Exception {
    String standby = SERVERS.id(Roles.standby());
    Clients.as(
        "mallory",
        () ->
            haadmin("-transitionToObserver", standby)
                .refuses("Access denied for user mallory. Superuser privilege is required"));
    Clients.as("super", () -> haadmin("-checkHealth", standby).succeeds());
    Clients.as("mallory", () -> haadmin("-getServiceState", standby).succeeds());
  }
}
