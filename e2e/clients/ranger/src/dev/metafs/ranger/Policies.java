package dev.metafs.ranger;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Supplier;
import org.apache.ranger.plugin.model.RangerServiceDef;
import org.apache.ranger.plugin.util.ServiceDefUtil;

/** Random policies in the form of Ranger's JSON. */
record Policies(Dice dice, Supplier<String> patterns) {
  static final List<String> USERS = List.of("ann", "bob", "eve");
  static final List<String> GROUPS = List.of("staff", "sales", "guests");
  /** In the order of their bits in a mode. */
  static final List<String> RIGHTS = List.of("execute", "write", "read");

  private static final List<String> ROLES = List.of("r1", "r2", "r3", "r4");

  /** The definition of the service as the admin server sends it, which adds rights such as _ALL. */
  static RangerServiceDef definition() throws IOException {
    var shipped = Policies.class.getResource("/service-defs/ranger-servicedef-hdfs.json");
    var definition = new ObjectMapper().readValue(shipped, RangerServiceDef.class);
    definition.setMarkerAccessTypes(
        ServiceDefUtil.getMarkerAccessTypes(definition.getAccessTypes()));
    definition.setOptions(Map.of("enableDenyAndExceptionsInPolicies", "true"));
    return definition;
  }

  List<Map<String, Object>> list(int least, int most) {
    List<Map<String, Object>> policies = new ArrayList<>(dice.many(least, most, this::policy));
    for (int id = 1; id <= policies.size(); id++) {
      policies.get(id - 1).putAll(Map.of("id", id, "name", "policy " + id));
    }
    return policies;
  }

  Map<String, Object> roles() {
    return Map.of("roleVersion", 1, "rangerRoles", ROLES.stream().map(this::role).toList());
  }

  private Map<String, Object> role(String name) {
    return Map.of(
        "name", name,
        "users", named(dice.some(USERS, 20)),
        "groups", named(names(GROUPS, "public")),
        "roles", named(dice.some(ROLES, 20)));
  }

  private static List<?> named(List<String> names) {
    return names.stream().map(name -> Map.of("name", name)).toList();
  }

  private Map<String, Object> policy() {
    Map<String, Object> policy = new TreeMap<>();
    policy.put("resources", resources());
    policy.put("policyItems", dice.many(0, 3, this::item));
    sometimes(policy, 3, "denyPolicyItems", dice.many(1, 2, this::item));
    sometimes(policy, 4, "allowExceptions", dice.many(0, 2, this::item));
    sometimes(policy, 3, "denyExceptions", dice.many(0, 2, this::item));
    sometimes(policy, 3, "policyPriority", dice.one(List.of(0, 1)));
    sometimes(policy, 8, "isEnabled", dice.oneIn(2));
    sometimes(policy, 6, "isDenyAllElse", dice.oneIn(2));
    sometimes(policy, 6, "additionalResources", dice.many(0, 2, this::resources));
    return policy;
  }

  Map<String, Object> resources() {
    Map<String, Object> path = new TreeMap<>(Map.of("values", dice.many(1, 3, patterns)));
    sometimes(path, 2, "isRecursive", !dice.oneIn(8));
    sometimes(path, 8, "isExcludes", dice.oneIn(2));
    return Map.of("path", path);
  }

  private Map<String, Object> item() {
    Map<String, Object> item = new TreeMap<>();
    item.put("accesses", dice.some(RIGHTS, 70).stream().map(this::access).toList());
    item.put("users", names(USERS, "{USER}", "{OWNER}"));
    item.put("groups", names(GROUPS, "public"));
    sometimes(item, 3, "roles", dice.some(ROLES, 30));
    return item;
  }

  private Map<String, Object> access(String right) {
    String type = dice.oneIn(20) ? dice.one(List.of("_ALL", "_READ")) : right;
    Map<String, Object> access = new TreeMap<>(Map.of("type", type));
    sometimes(access, 2, "isAllowed", !dice.oneIn(10));
    return access;
  }

  private List<String> names(List<String> usual, String... special) {
    List<String> names = new ArrayList<>(dice.some(usual, 20));
    names.addAll(dice.some(List.of(special), 10));
    return names;
  }

  private void sometimes(Map<String, Object> object, int oneIn, String field, Object value) {
    if (dice.oneIn(oneIn)) {
      object.put(field, value);
    }
  }
}
