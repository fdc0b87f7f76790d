package mesarch.driver.scheduler;

import java.nio.charset.StandardCharsets;
import java.util.Collection;
import java.util.LinkedHashSet;
import java.util.Set;
import java.util.UUID;
import mesarch.driver.wire.Encoder;
import mesarch.driver.wire.Fields;

/** The state that each SUBSCRIBE carries: the framework's description, its suppressed roles and its offer constraints. */
public final class Registration {
  final String frameworkId;
  private final String hostname;
  private final Set<String> suppressedRoles;
  private byte[] info;
  private byte[] constraints;

  public Registration(byte[] frameworkInfo, Collection<String> suppressedRoles, String hostname) {
    String givenId = Fields.of(frameworkInfo).id(3);
    // The driver chooses the id, so that a SUBSCRIBE whose response was lost does not leave a second framework behind.
    this.frameworkId = givenId.isEmpty() ? UUID.randomUUID().toString() : givenId;
    this.hostname = hostname;
    this.suppressedRoles = new LinkedHashSet<>(suppressedRoles);
    this.info = withDefaults(frameworkInfo);
  }

  synchronized Call subscribe() {
    return describe(Call.Type.SUBSCRIBE);
  }

  /** `offerConstraints` may be null. Throws IllegalArgumentException if the description has another framework's id. */
  public synchronized Call update(byte[] frameworkInfo, Collection<String> suppressed, byte[] offerConstraints) {
    String id = Fields.of(frameworkInfo).id(3);
    if (!id.isEmpty() && !id.equals(frameworkId)) throw new IllegalArgumentException("updateFramework cannot change the framework's id");
    info = withDefaults(frameworkInfo);
    constraints = offerConstraints;
    suppressedRoles.clear();
    suppressedRoles.addAll(suppressed);
    return describe(Call.Type.UPDATE_FRAMEWORK);
  }

  /** An empty list means all roles. As in libmesos, the single `role` of an older framework is not remembered. */
  public synchronized Call suppress(Collection<String> roles) {
    suppressedRoles.addAll(roles);
    if (roles.isEmpty()) for (byte[] role : Fields.of(info).repeated(12)) suppressedRoles.add(new String(role, StandardCharsets.UTF_8));
    return new Call(Call.Type.SUPPRESS, new Encoder().strings(1, roles));
  }

  /** An empty list means all roles. */
  public synchronized Call revive(Collection<String> roles) {
    if (roles.isEmpty()) suppressedRoles.clear();
    else suppressedRoles.removeAll(roles);
    return new Call(Call.Type.REVIVE, new Encoder().strings(1, roles));
  }

  private Call describe(Call.Type type) {
    return new Call(type, new Encoder().bytes(1, info).strings(2, suppressedRoles).bytes(3, constraints));
  }

  private byte[] withDefaults(byte[] frameworkInfo) {
    Fields given = Fields.of(frameworkInfo);
    Encoder complete = new Encoder().merge(frameworkInfo);
    if (given.string(1).isEmpty()) complete.string(1, System.getProperty("user.name"));
    if (given.id(3).isEmpty()) complete.id(3, frameworkId);
    if (given.string(7).isEmpty() && !hostname.isEmpty()) complete.string(7, hostname);
    return complete.toBytes();
  }
}
