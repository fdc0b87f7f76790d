"""A Django application in one file. POST / records a visit, and GET / counts the visits."""
import os

import django
import pymysql
from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.db import models
from django.http import JsonResponse
from django.urls import path

pymysql.install_as_MySQLdb()
database = {
    "ENGINE": "django.db.backends.mysql",
    "HOST": os.environ["DATABASE_HOST"],
    "PORT": os.environ["DATABASE_PORT"],
    "NAME": "app",
    "USER": "app",
    # PyMySQL would encode a string as Latin-1, so the password is given as bytes.
    "PASSWORD": os.environb[b"DATABASE_PASSWORD"],
}
settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"], USE_I18N=False, DATABASES={"default": database})
django.setup()


class Visit(models.Model):
    application = models.CharField(max_length=32)

    class Meta:
        app_label = "example"
        db_table = "visits"


def visits(request):
    if request.method == "POST":
        Visit.objects.create(application="django")
    return JsonResponse({"visits": Visit.objects.filter(application="django").count(), "version": os.environ["MARATHON_APP_VERSION"]})


urlpatterns = [path("", visits), path("health", lambda request: JsonResponse({}))]
application = get_wsgi_application()
