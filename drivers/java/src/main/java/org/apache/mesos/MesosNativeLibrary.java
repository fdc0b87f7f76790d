package org.apache.mesos;

/** Replaces the loader of libmesos. There is no native library to load. */
public class MesosNativeLibrary {
  /** The version of the Mesos API that the drivers implement. */
  public static final String VERSION = "1.11.0";

  /** A Mesos version number. */
  public static class Version implements Comparable<Version> {
    public final long major;
    public final long minor;
    public final long patch;

    public Version(long major, long minor, long patch) {
      if (major < 0 || minor < 0 || patch < 0) throw new IllegalArgumentException("version numbers must not be negative");
      this.major = major;
      this.minor = minor;
      this.patch = patch;
    }

    public Version(long major, long minor) {
      this(major, minor, 0);
    }

    public Version(long major) {
      this(major, 0, 0);
    }

    public boolean equals(Version other) {
      return other != null && compareTo(other) == 0;
    }

    public boolean before(Version other) {
      return compareTo(other) < 0;
    }

    public boolean after(Version other) {
      return compareTo(other) > 0;
    }

    @Override
    public int compareTo(Version other) {
      if (major != other.major) return Long.compare(major, other.major);
      return minor != other.minor ? Long.compare(minor, other.minor) : Long.compare(patch, other.patch);
    }

    @Override
    public String toString() {
      return major + "." + minor + "." + patch;
    }
  }

  public static void load() {}

  public static void load(String path) {}

  public static Version version() {
    return new Version(1, 11, 0);
  }
}
