FROM debian-nginx
RUN mkdir -p /var/lib/nginx
COPY nginx.conf /
COPY dist /site
STOPSIGNAL SIGQUIT
CMD ["/usr/sbin/nginx", "-e", "stderr", "-c", "/nginx.conf"]
