FROM python:3.13-slim AS libraries
COPY requirements.txt .
RUN pip install --no-cache-dir -r requirements.txt

FROM libraries
WORKDIR /app
COPY --chmod=644 app.py migrate.py ./
USER nobody
EXPOSE 8000
CMD ["gunicorn", "--bind=0.0.0.0:8000", "--threads=4", "--preload", "app:app"]
