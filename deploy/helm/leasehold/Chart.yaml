apiVersion: v2
name: leasehold
description: Tracks resources created by automation and deletes expired and orphaned ones.
version: 0.12.0
kubeVersion: '>=1.30.0-0'
