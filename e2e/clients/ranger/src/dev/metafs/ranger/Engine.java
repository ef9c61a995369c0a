package dev.metafs.ranger;

import dev.metafs.ranger.Decisions.Question;
import java.util.Date;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import org.apache.ranger.authorization.hadoop.config.RangerPluginConfig;
import org.apache.ranger.plugin.model.RangerPolicy;
import org.apache.ranger.plugin.policyengine.RangerAccessRequestImpl;
import org.apache.ranger.plugin.policyengine.RangerAccessResourceImpl;
import org.apache.ranger.plugin.policyengine.RangerAccessResult;
import org.apache.ranger.plugin.policyengine.RangerPluginContext;
import org.apache.ranger.plugin.policyengine.RangerPolicyEngineImpl;
import org.apache.ranger.plugin.util.RangerAccessRequestUtil;
import org.apache.ranger.plugin.util.RangerRoles;
import org.apache.ranger.plugin.util.ServicePolicies;

/** Ranger's engine with one version of the policies. It answers ALLOW, DENY or NOTHING. */
final class Engine {
  /** The keys for counts of single rights. */
  static final String BY_TAG = "changed by a tag";

  private static final String BY_ORDER = "kept from a tag that has lost";
  private static final String OPENED = "of these, denied by Ranger only";

  private final RangerPolicyEngineImpl whole;
  private final RangerPolicyEngineImpl withoutTags;
  private final Map<String, Long> counts;

  Engine(
      RangerPluginConfig config,
      ServicePolicies all,
      ServicePolicies forPaths,
      RangerRoles roles,
      Map<String, Long> counts) {
    whole = new RangerPolicyEngineImpl(all, new RangerPluginContext(config), roles);
    withoutTags = new RangerPolicyEngineImpl(forPaths, new RangerPluginContext(config), roles);
    this.counts = counts;
  }

  void close() {
    whole.releaseResources(true);
  }

  String answer(Question question) {
    Set<String> rights = new TreeSet<>(Policies.RIGHTS);
    rights.removeIf(right -> (question.rights() >> Policies.RIGHTS.indexOf(right) & 1) == 0);
    List<String> alone = rights.stream().map(right -> answer(question, right)).toList();
    // With two priorities, Ranger can allow several rights although it denies one of them alone.
    if (alone.size() == 1 || alone.contains("DENY")) {
      return alone.contains("DENY") ? "DENY" : alone.get(0);
    }
    RangerAccessResult together = ask(whole, question, rights);
    if (isDenied(together) && isOverriddenTag(together, question, rights)) {
      counts.merge(BY_ORDER, 1L, Long::sum);
      counts.merge(OPENED, 1L, Long::sum);
      return alone.contains("NOTHING") ? "NOTHING" : "ALLOW";
    }
    return word(together);
  }

  /** Whether the deny of several rights is that of a tag, against which a path policy wins. */
  private boolean isOverriddenTag(RangerAccessResult deny, Question question, Set<String> rights) {
    if (!isDenied(ask(withoutTags, question, rights))) {
      return true;
    }
    // A path policy denies another one of the rights, and loses against a tag.
    return deny.getPolicyId() > Tags.IDS_AFTER
        && rights.stream()
            .map(right -> ask(withoutTags, question, Set.of(right)))
            .filter(byPath -> word(byPath).equals("ALLOW"))
            .anyMatch(allow -> allow.getPolicyPriority() > deny.getPolicyPriority());
  }

  private String answer(Question question, String right) {
    RangerAccessResult result = ask(whole, question, Set.of(right));
    RangerAccessResult byPath = ask(withoutTags, question, Set.of(right));
    if (word(result).equals(word(byPath))) {
      return word(result);
    }
    // Ranger can stop before it reaches the path policy that wins against a tag policy.
    int lead = Integer.compare(byPath.getPolicyPriority(), result.getPolicyPriority());
    boolean isMissed =
        switch (word(byPath)) {
          // Without a further policy, it denies in the name of an override that has denies too.
          case "ALLOW" -> lead > 0 || result.getPolicyId() <= Tags.IDS_AFTER;
          case "DENY" -> lead >= 0;
          default -> false;
        };
    counts.merge(isMissed ? BY_ORDER : BY_TAG, 1L, Long::sum);
    counts.merge(OPENED, isMissed && isDenied(result) ? 1L : 0L, Long::sum);
    return word(isMissed ? byPath : result);
  }

  private static boolean isDenied(RangerAccessResult result) {
    return word(result).equals("DENY");
  }

  private static String word(RangerAccessResult result) {
    if (!result.getIsAccessDetermined()) {
      return "NOTHING";
    }
    return result.getIsAllowed() ? "ALLOW" : "DENY";
  }

  private static RangerAccessResult ask(
      RangerPolicyEngineImpl engine, Question question, Set<String> rights) {
    var path = new HashMap<String, Object>(Map.of("path", question.path()));
    var request =
        new RangerAccessRequestImpl(
            new RangerAccessResourceImpl(path, question.owner()),
            rights.iterator().next(),
            question.user(),
            new HashSet<>(question.groups()),
            null);
    request.setAccessTime(new Date(Tags.NOW_MS));
    if (rights.size() > 1) {
      var each = new HashSet<>(rights.stream().map(right -> Set.of(right)).toList());
      RangerAccessRequestUtil.setAllRequestedAccessTypeGroups(request, each);
      RangerAccessRequestUtil.setAllRequestedAccessTypes(request.getContext(), rights);
    }
    return engine.evaluatePolicies(request, RangerPolicy.POLICY_TYPE_ACCESS, null);
  }
}
