<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>mesarch.examples</groupId>
  <artifactId>storm</artifactId>
  <version>1</version>
  <dependencies>
    <dependency><groupId>org.apache.storm</groupId><artifactId>storm-server</artifactId><version>3.2.0</version></dependency>
    <!-- These two are for `storm list` and `storm kill`, which need none of the other dependencies of storm-core. -->
    <dependency>
      <groupId>org.apache.storm</groupId><artifactId>storm-core</artifactId><version>3.2.0</version>
      <exclusions><exclusion><groupId>*</groupId><artifactId>*</artifactId></exclusion></exclusions>
    </dependency>
    <dependency><groupId>commons-cli</groupId><artifactId>commons-cli</artifactId><version>1.11.0</version></dependency>
  </dependencies>
</project>
