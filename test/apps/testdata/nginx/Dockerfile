FROM debian-nginx
COPY start.sh /
USER app
EXPOSE 8000
CMD ["sh", "/start.sh"]
