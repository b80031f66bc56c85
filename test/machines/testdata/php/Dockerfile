FROM php:8-fpm AS php
COPY php-fpm.conf index.php /var/www/
USER app
CMD ["php-fpm8.2", "--nodaemonize", "--force-stderr", "--fpm-config", "/var/www/php-fpm.conf"]

FROM nginx:1 AS nginx
COPY nginx.conf /etc/nginx/
COPY app.css /var/www/build/
