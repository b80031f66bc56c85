FROM debian-php
COPY httpd.conf install.php /
COPY config.php /etc/wordpress/config-default.php
COPY plugin.php /var/lib/wordpress/wp-content/mu-plugins/
RUN printf '%s\n' extension=mysqlnd extension=mysqli extension=ctype zend_extension=opcache opcache.memory_consumption=64 | \
    tee /etc/php/8.2/apache2/php.ini >/etc/php/8.2/cli/php.ini
EXPOSE 80
STOPSIGNAL SIGWINCH
CMD ["apache2", "-f", "/httpd.conf", "-DFOREGROUND"]
ARG VERSION
ENV VERSION=$VERSION
