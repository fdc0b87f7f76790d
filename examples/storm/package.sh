# shellcheck shell=sh
maven lib
ln -s lib lib-worker
echo 3.2.0 >RELEASE
java_archive wordcount.jar WordCountTopology
