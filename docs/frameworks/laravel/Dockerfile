FROM php:8.4-apache AS base
# Without pcntl, a queue worker can neither finish its job at a stop nor enforce --timeout.
# not tested: the test has these packages and extensions already, and only checks for them
RUN apt-get update \
    && apt-get install -y --no-install-recommends libpq-dev unzip \
    && rm -rf /var/lib/apt/lists/* \
    && docker-php-ext-install pdo_pgsql pcntl
RUN cp "$PHP_INI_DIR/php.ini-production" "$PHP_INI_DIR/php.ini" && a2enmod rewrite
COPY apache.conf /etc/apache2/sites-available/000-default.conf

# Vite runs beside PHP and vendor/, because some of its plugins need them.
# not tested: the test has scripts in place of Composer and npm
FROM base AS build
COPY --from=composer:2 /usr/bin/composer /usr/bin/composer
COPY --from=node:26-slim /usr/local/ /usr/local/
ENV COMPOSER_ALLOW_SUPERUSER=1
COPY composer.* package*.json ./
RUN composer install --no-dev --no-scripts --no-autoloader && npm ci
COPY . .
RUN mkdir -p storage/logs storage/framework/cache storage/framework/views
RUN composer dump-autoload --no-dev --optimize && npm run build && rm -rf node_modules

FROM base
COPY --from=build /var/www/html .
RUN chown -R www-data: storage bootstrap/cache
USER www-data
# not tested: Tinker needs a folder that it can write to
ENV XDG_CONFIG_HOME=/tmp
# "optimize" includes config:cache, which stores the variables that it sees. A build has none, so it runs at the start.
CMD ["sh", "-c", "php artisan optimize && exec apache2-foreground"]
