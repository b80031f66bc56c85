# Passes all requests on to Django. With KEEPALIVE=true it reuses its connections.
[ "$KEEPALIVE" = true ] && pool='keepalive 8;'
cat >/tmp/nginx.conf <<END
daemon off;
pid /tmp/nginx.pid;
error_log stderr;
events {}
http {
    access_log off;
    $(for kind in client_body proxy fastcgi uwsgi scgi; do echo "${kind}_temp_path /tmp/$kind;"; done)
    upstream app { server django:8000; $pool }
    server {
        listen 8000;
        location / {
            proxy_pass http://app;
            proxy_http_version 1.1;
            proxy_set_header Connection "";
            proxy_set_header Host \$host;
        }
    }
}
END
exec /usr/sbin/nginx -e stderr -c /tmp/nginx.conf
