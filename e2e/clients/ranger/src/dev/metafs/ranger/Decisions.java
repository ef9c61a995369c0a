package dev.metafs.ranger;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TimeZone;
import java.util.TreeMap;
import org.apache.log4j.Level;
import org.apache.log4j.Logger;
import org.apache.ranger.authorization.hadoop.config.RangerPluginConfig;
import org.apache.ranger.authorization.utils.JsonUtils;
import org.apache.ranger.plugin.model.RangerServiceDef;
import org.apache.ranger.plugin.model.RangerServiceDef.RangerAccessTypeDef;
import org.apache.ranger.plugin.policyengine.RangerRequestScriptEvaluator;
import org.apache.ranger.plugin.util.RangerRoles;
import org.apache.ranger.plugin.util.ServiceDefUtil;
import org.apache.ranger.plugin.util.ServicePolicies;
import org.apache.ranger.plugin.util.ServiceTags;

/** Asks Ranger's engine and metafs-decide the same. Arguments: a seed, and how many questions. */
public final class Decisions {
  private static final int QUESTIONS_IN_ROUND = 200;
  private static final List<String> NAMES = List.of("a", "a", "b", "ab", "ann", "bob");
  private static final List<String> ODD_NAMES =
      List.of("a", "A", "é", "€", "😀", "a.b", "a b", "*", "\\", "\\a", "{USER}", "$");
  private static final List<String> WILDCARDS =
      List.of("*", "*", "?", "??", "/", "/*", "{USER}", "{OWNER}", "\\");
  private static final ObjectMapper JSON = new ObjectMapper();

  private final RangerPluginConfig config =
      new RangerPluginConfig("hdfs", "test", "test", null, null, null);
  private final RangerServiceDef definition;
  private final RangerServiceDef tagDefinition;
  private final PrintStream toMetafs;
  private final BufferedReader fromMetafs;
  private final Map<String, Long> counts = new TreeMap<>();

  record Question(String user, List<String> groups, String path, String owner, int rights) {}

  private Decisions(Process metafs) throws IOException {
    toMetafs = new PrintStream(metafs.getOutputStream(), true, UTF_8);
    fromMetafs = metafs.inputReader();
    config.setIsFallbackSupported(true);
    definition = Policies.definition();
    var shipped = getClass().getResource("/service-defs/ranger-servicedef-tag.json");
    tagDefinition = JSON.readValue(shipped, RangerServiceDef.class);
    // The admin server gives the tag service the rights of all other services.
    List<RangerAccessTypeDef> rights = new ArrayList<>();
    for (var own : definition.getAccessTypes()) {
      rights.add(new RangerAccessTypeDef(own));
      rights.get(rights.size() - 1).setName("hdfs:" + own.getName());
    }
    tagDefinition.setAccessTypes(rights);
    tagDefinition.setMarkerAccessTypes(ServiceDefUtil.getMarkerAccessTypes(rights));
  }

  public static void main(String[] arguments) throws IOException {
    // Ranger complains about each configuration file that it does not find.
    Logger.getLogger(RangerPluginConfig.class.getPackageName()).setLevel(Level.OFF);
    Logger.getLogger("org.apache.ranger").setLevel(Level.ERROR);
    // It also complains about each tag without a date.
    Logger.getLogger(RangerRequestScriptEvaluator.class).setLevel(Level.OFF);
    // Ranger reads a date in the zone of its machine.
    TimeZone.setDefault(TimeZone.getTimeZone("UTC"));
    long seed = Long.parseLong(arguments[0]);
    long total = Long.parseLong(arguments[1]);
    var metafs = new ProcessBuilder("metafs-decide").redirectError(ProcessBuilder.Redirect.INHERIT);
    Decisions decisions = new Decisions(metafs.start());
    for (long done = 0; done < total; done += QUESTIONS_IN_ROUND) {
      decisions.round(seed++);
    }
    System.err.println("equal decisions: " + decisions.counts);
    for (String answer : List.of("ALLOW", "DENY", "NOTHING")) {
      if (total >= 10_000 && decisions.counts.getOrDefault(answer, 0L) < total / 20) {
        throw new AssertionError("too few decisions were " + answer);
      }
    }
    if (total >= 10_000 && decisions.counts.getOrDefault(Engine.BY_TAG, 0L) < total / 50) {
      throw new AssertionError("too few decisions were " + Engine.BY_TAG);
    }
  }

  private void round(long seed) throws IOException {
    Dice dice = new Dice(seed);
    List<String> names = dice.oneIn(4) ? dice.many(4, 4, () -> dice.one(ODD_NAMES)) : NAMES;
    Policies random = new Policies(dice, () -> pattern(dice, names));
    // The script of a condition is slow, so few rounds have one.
    Tags randomTags = new Tags(dice, random, dice.oneIn(20));
    String policies = download(dice, random, randomTags);
    String tags = JSON.writeValueAsString(randomTags.download());
    String roles = JSON.writeValueAsString(random.roles());
    var readPolicies = JsonUtils.jsonToObject(policies, ServicePolicies.class);
    var withoutTags = JsonUtils.jsonToObject(policies, ServicePolicies.class);
    withoutTags.setTagPolicies(null);
    var readRoles = JsonUtils.jsonToObject(roles, RangerRoles.class);
    var readTags = JsonUtils.jsonToObject(tags, ServiceTags.class);
    if (dice.oneIn(2)) {
      // As Ranger writes them.
      policies = JsonUtils.objectToJson(readPolicies);
      roles = JsonUtils.objectToJson(readRoles);
      tags = JsonUtils.objectToJson(readTags);
    }
    var questions = dice.many(QUESTIONS_IN_ROUND, QUESTIONS_IN_ROUND, () -> question(dice, names));
    var round =
        Map.of(
            "policies", policies,
            "roles", roles,
            "tags", tags,
            "nowMs", Tags.NOW_MS,
            "questions", questions);
    toMetafs.println(JSON.writeValueAsString(round));
    Tags.Retriever.tags = readTags;
    if (readPolicies.getTagPolicies() != null) {
      var enricher = readPolicies.getTagPolicies().getServiceDef().getContextEnrichers().get(0);
      enricher.getEnricherOptions().put("tagRetrieverClassName", Tags.Retriever.class.getName());
    }
    Engine engine = new Engine(config, readPolicies, withoutTags, readRoles, counts);
    for (Question question : questions) {
      String expected = engine.answer(question);
      String found = fromMetafs.readLine();
      if (!expected.equals(found)) {
        Files.writeString(Path.of("policies.json"), policies);
        Files.writeString(Path.of("roles.json"), roles);
        Files.writeString(Path.of("tags.json"), tags);
        throw new AssertionError(
            "seed %d, %s: Ranger %s, metafs %s".formatted(seed, question, expected, found));
      }
      counts.merge(expected, 1L, Long::sum);
    }
    engine.close();
  }

  private String download(Dice dice, Policies random, Tags tags) throws IOException {
    var superusers =
        Map.of("ranger.plugin.super.users", "root, eve", "ranger.plugin.super.groups", "sales");
    definition.setOptions(
        new HashMap<>(Map.of("enableDenyAndExceptionsInPolicies", "" + !dice.oneIn(30))));
    Map<String, Object> download = new TreeMap<>();
    download.putAll(Map.of("serviceName", "test", "policyVersion", 1, "serviceDef", definition));
    download.put("serviceConfig", dice.oneIn(20) ? superusers : Map.of());
    download.put("policies", random.list(0, 16));
    if (tags.expire() || dice.oneIn(2)) {
      download.put(
          "tagPolicies",
          Map.of("serviceName", "tags", "serviceDef", tagDefinition, "policies", tags.policies()));
    }
    return JSON.writeValueAsString(download);
  }

  private static String pattern(Dice dice, List<String> names) {
    StringBuilder pattern = new StringBuilder();
    for (String name : dice.many(0, 3, () -> dice.one(names))) {
      pattern.append(dice.oneIn(10) ? dice.one(WILDCARDS) : "/");
      pattern.append(dice.oneIn(4) ? dice.one(WILDCARDS) : name);
    }
    if (pattern.isEmpty() || dice.oneIn(5)) {
      pattern.append(dice.one(WILDCARDS));
    }
    return pattern.toString();
  }

  private static Question question(Dice dice, List<String> names) {
    return new Question(
        dice.one(Policies.USERS),
        dice.some(Policies.GROUPS, 40),
        dice.path(names, dice.oneIn(5) ? 0 : 1, 4),
        dice.one(Policies.USERS),
        dice.one(List.of(1, 2, 4, 1, 2, 4, 3, 5, 6, 7)));
  }
}
