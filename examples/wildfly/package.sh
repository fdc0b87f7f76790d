# shellcheck shell=sh
maven lib
mkdir wildfly
tar -xzf lib/wildfly-dist-*.tar.gz -C wildfly --strip-components=1
mv lib/mariadb-java-client-*.jar mariadb.jar
# A standalone server needs neither the documentation nor the client libraries.
rm -r lib wildfly/docs wildfly/bin/client wildfly/domain wildfly/appclient
