# Serves the folder that is its argument.
cat >/tmp/nginx.conf <<END
daemon off;
pid /tmp/nginx.pid;
error_log stderr;
events {}
http {
    access_log off;
    $(for kind in client_body proxy fastcgi uwsgi scgi; do echo "${kind}_temp_path /tmp/$kind;"; done)
    server { listen 8000; root $1; }
}
END
exec /usr/sbin/nginx -e stderr -c /tmp/nginx.conf
