package mesarch.driver.runtime;

import java.io.DataInputStream;
import java.io.File;
import java.io.IOException;
import java.lang.instrument.ClassFileTransformer;
import java.lang.instrument.Instrumentation;
import java.net.URISyntaxException;
import java.security.ProtectionDomain;
import java.util.Collections;
import java.util.HashMap;
import java.util.Map;
import java.util.jar.JarEntry;
import java.util.jar.JarFile;

/**
 * Lets the jar work as `-javaagent`, for start scripts whose class path cannot be changed. The JVM appends an agent's jar to the class path,
 * so it finds the Mesos jar's native classes first. This agent substitutes the driver's classes while those are being loaded.
 * A program that does not use Mesos is not affected.
 */
public final class JavaAgent implements ClassFileTransformer {
  private static final String PACKAGE = "org/apache/mesos/";
  private static final String SUFFIX = ".class";

  /** Byte code by class name, such as org/apache/mesos/MesosSchedulerDriver. */
  private final Map<String, byte[]> replacements = new HashMap<>();

  private JavaAgent(JarFile jar) throws IOException {
    for (JarEntry entry : Collections.list(jar.entries())) {
      String name = entry.getName();
      if (!name.startsWith(PACKAGE) || !name.endsWith(SUFFIX)) continue;
      byte[] code = new byte[(int) entry.getSize()];
      new DataInputStream(jar.getInputStream(entry)).readFully(code);
      replacements.put(name.substring(0, name.length() - SUFFIX.length()), code);
    }
  }

  public static void premain(String arguments, Instrumentation instrumentation) throws IOException, URISyntaxException {
    try (JarFile jar = new JarFile(new File(JavaAgent.class.getProtectionDomain().getCodeSource().getLocation().toURI()))) {
      instrumentation.addTransformer(new JavaAgent(jar));
    }
  }

  /** Returns null to leave a class unchanged. */
  @Override
  public byte[] transform(ClassLoader loader, String name, Class<?> redefined, ProtectionDomain domain, byte[] original) {
    return replacements.get(name);
  }
}
