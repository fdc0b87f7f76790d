package mesarch.driver.http;

import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** A host and a port. */
public final class Address {
  private static final Pattern FORM = Pattern.compile("(?:\\[([0-9a-fA-F:.]+)\\]|([\\w.-]+))(?::(\\d{1,5}))?");

  public final String host;
  public final int port;

  private Address(String host, int port) {
    this.host = host;
    this.port = port;
  }

  /** Returns null if the text is not `host` or `host:port`. */
  public static Address tryParse(String text, int defaultPort) {
    Matcher match = FORM.matcher(text.trim());
    if (!match.matches()) return null;
    int port = match.group(3) == null ? defaultPort : Integer.parseInt(match.group(3));
    return port < 1 || port > 65_535 ? null : new Address(match.group(1) == null ? match.group(2) : match.group(1), port);
  }

  /** Parses a comma-separated list. Throws IllegalArgumentException for an invalid element. */
  public static List<Address> parseList(String text, int defaultPort) {
    List<Address> addresses = new ArrayList<>();
    for (String element : text.split(",", -1)) {
      Address address = tryParse(element, defaultPort);
      if (address == null) throw new IllegalArgumentException("'" + element + "' is not a valid host:port");
      addresses.add(address);
    }
    return addresses;
  }

  @Override
  public boolean equals(Object other) {
    return other instanceof Address && toString().equals(other.toString());
  }

  @Override
  public int hashCode() {
    return toString().hashCode();
  }

  @Override
  public String toString() {
    return (host.contains(":") ? "[" + host + "]" : host) + ":" + port;
  }
}
