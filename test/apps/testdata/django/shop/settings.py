import os

SECRET_KEY = "test"
ALLOWED_HOSTS = [os.environ.get("SITE", ""), "127.0.0.1"]
INSTALLED_APPS = ["shop"]
ROOT_URLCONF = "shop.urls"
USE_I18N = False
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"
DATABASES = {"default": {"ENGINE": "django.db.backends.postgresql", "HOST": "postgres", "NAME": "postgres", "USER": "app", "CONN_MAX_AGE": 60}}
LOGGING = {"version": 1, "handlers": {"stderr": {"class": "logging.StreamHandler"}}, "root": {"handlers": ["stderr"]}}
