# shellcheck shell=sh
python3 -m pip install --quiet --disable-pip-version-check --no-compile --target lib django==5.2.20 gunicorn==27.0.1 pymysql==1.2.4
# The application uses neither translations nor the contributed applications, which are most of Django's files.
rm -rf lib/django/contrib lib/django/conf/locale/*/
