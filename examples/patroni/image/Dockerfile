FROM debian:12-slim
RUN apt-get update \
 && apt-get install --yes --no-install-recommends postgresql-15 etcd-server etcd-client python3-pip \
 && rm -rf /var/lib/apt/lists/*
COPY . /app
RUN pip install --no-cache-dir --target /opt/patroni --requirement /app/requirements.txt \
 && install -d -o postgres -g postgres /data
ENV PATH=/usr/lib/postgresql/15/bin:/usr/bin:/bin PYTHONPATH=/opt/patroni
USER postgres
