FROM celery:5
WORKDIR /app
COPY jobs.py .
USER app
CMD ["gunicorn", "--bind", "0.0.0.0:8000", "--timeout", "300", "jobs"]
