// `npm run generate:s3-documents` writes this file. ../schema.ts explains it.
export const S3_DOCUMENTS = {
  "CreateBucketConfiguration": {
    "LocationConstraint": "text",
    "Location": {
      "Type": "text",
      "Name": "text"
    },
    "Bucket": {
      "DataRedundancy": "text",
      "Type": "text"
    },
    "Tags": {
      "Tag": [
        {
          "Key": "text",
          "Value": "text"
        }
      ]
    }
  },
  "ServerSideEncryptionConfiguration": {
    "Rule": [
      {
        "ApplyServerSideEncryptionByDefault": {
          "SSEAlgorithm": "text",
          "KMSMasterKeyID": "text"
        },
        "BucketKeyEnabled": "boolean",
        "BlockedEncryptionTypes": {
          "EncryptionType": [
            "text"
          ]
        }
      }
    ]
  },
  "PublicAccessBlockConfiguration": {
    "BlockPublicAcls": "boolean",
    "IgnorePublicAcls": "boolean",
    "BlockPublicPolicy": "boolean",
    "RestrictPublicBuckets": "boolean"
  },
  "VersioningConfiguration": {
    "MfaDelete": "text",
    "Status": "text"
  },
  "ObjectLockConfiguration": {
    "ObjectLockEnabled": "text",
    "Rule": {
      "DefaultRetention": {
        "Mode": "text",
        "Days": "text",
        "Years": "text",
        "DefaultEventHold": {
          "Days": "text",
          "Years": "text"
        }
      }
    }
  },
  "Tagging": {
    "TagSet": {
      "Tag": [
        {
          "Key": "text",
          "Value": "text"
        }
      ]
    }
  },
  "CORSConfiguration": {
    "CORSRule": [
      {
        "AllowedMethod": [
          "text"
        ],
        "AllowedOrigin": [
          "text"
        ],
        "ID": "text",
        "AllowedHeader": [
          "text"
        ],
        "ExposeHeader": [
          "text"
        ],
        "MaxAgeSeconds": "text"
      }
    ]
  },
  "RequestPaymentConfiguration": {
    "Payer": "text"
  },
  "Delete": {
    "Object": [
      {
        "Key": "text",
        "VersionId": "text",
        "ETag": "text",
        "LastModifiedTime": "text",
        "Size": "text"
      }
    ],
    "Quiet": "boolean"
  },
  "CompleteMultipartUpload": {
    "Part": [
      {
        "ETag": "text",
        "ChecksumCRC32": "text",
        "ChecksumCRC32C": "text",
        "ChecksumCRC64NVME": "text",
        "ChecksumSHA1": "text",
        "ChecksumSHA256": "text",
        "ChecksumSHA512": "text",
        "ChecksumMD5": "text",
        "ChecksumXXHASH64": "text",
        "ChecksumXXHASH3": "text",
        "ChecksumXXHASH128": "text",
        "PartNumber": "text"
      }
    ]
  },
  "Retention": {
    "Mode": "text",
    "RetainUntilDate": "text",
    "EventHold": "text",
    "EventHoldDuration": {
      "Days": "text",
      "Years": "text"
    }
  },
  "LegalHold": {
    "Status": "text"
  },
  "AccessControlPolicy": {
    "AccessControlList": {
      "Grant": [
        {
          "Grantee": {
            "DisplayName": "text",
            "EmailAddress": "text",
            "ID": "text",
            "URI": "text"
          },
          "Permission": "text"
        }
      ]
    },
    "Owner": {
      "DisplayName": "text",
      "ID": "text"
    }
  },
  "OwnershipControls": {
    "Rule": [
      {
        "ObjectOwnership": "text"
      }
    ]
  },
  "WebsiteConfiguration": {
    "ErrorDocument": {
      "Key": "text"
    },
    "IndexDocument": {
      "Suffix": "text"
    },
    "RedirectAllRequestsTo": {
      "HostName": "text",
      "Protocol": "text"
    },
    "RoutingRules": {
      "RoutingRule": [
        {
          "Redirect": {
            "HostName": "text",
            "HttpRedirectCode": "text",
            "Protocol": "text",
            "ReplaceKeyPrefixWith": "text",
            "ReplaceKeyWith": "text"
          },
          "Condition": {
            "HttpErrorCodeReturnedEquals": "text",
            "KeyPrefixEquals": "text"
          }
        }
      ]
    }
  },
  "BucketLoggingStatus": {
    "LoggingEnabled": {
      "TargetBucket": "text",
      "TargetPrefix": "text",
      "TargetGrants": {
        "Grant": [
          {
            "Grantee": {
              "DisplayName": "text",
              "EmailAddress": "text",
              "ID": "text",
              "URI": "text"
            },
            "Permission": "text"
          }
        ]
      },
      "TargetObjectKeyFormat": {
        "SimplePrefix": {},
        "PartitionedPrefix": {
          "PartitionDateSource": "text"
        }
      }
    }
  },
  "NotificationConfiguration": {
    "TopicConfiguration": [
      {
        "Topic": "text",
        "Event": [
          "text"
        ],
        "Id": "text",
        "Filter": {
          "S3Key": {
            "FilterRule": [
              {
                "Name": "text",
                "Value": "text"
              }
            ]
          }
        }
      }
    ],
    "QueueConfiguration": [
      {
        "Queue": "text",
        "Event": [
          "text"
        ],
        "Id": "text",
        "Filter": {
          "S3Key": {
            "FilterRule": [
              {
                "Name": "text",
                "Value": "text"
              }
            ]
          }
        }
      }
    ],
    "CloudFunctionConfiguration": [
      {
        "CloudFunction": "text",
        "Event": [
          "text"
        ],
        "Id": "text",
        "Filter": {
          "S3Key": {
            "FilterRule": [
              {
                "Name": "text",
                "Value": "text"
              }
            ]
          }
        }
      }
    ],
    "EventBridgeConfiguration": {}
  },
  "LifecycleConfiguration": {
    "Rule": [
      {
        "Status": "text",
        "Expiration": {
          "Date": "text",
          "Days": "text",
          "ExpiredObjectDeleteMarker": "boolean"
        },
        "ID": "text",
        "Prefix": "text",
        "Filter": {
          "Prefix": "text",
          "Tag": {
            "Key": "text",
            "Value": "text"
          },
          "ObjectSizeGreaterThan": "text",
          "ObjectSizeLessThan": "text",
          "And": {
            "Prefix": "text",
            "Tag": [
              {
                "Key": "text",
                "Value": "text"
              }
            ],
            "ObjectSizeGreaterThan": "text",
            "ObjectSizeLessThan": "text"
          }
        },
        "Transition": [
          {
            "Date": "text",
            "Days": "text",
            "StorageClass": "text"
          }
        ],
        "NoncurrentVersionTransition": [
          {
            "NoncurrentDays": "text",
            "StorageClass": "text",
            "NewerNoncurrentVersions": "text"
          }
        ],
        "NoncurrentVersionExpiration": {
          "NoncurrentDays": "text",
          "NewerNoncurrentVersions": "text"
        },
        "AbortIncompleteMultipartUpload": {
          "DaysAfterInitiation": "text"
        }
      }
    ]
  },
  "InventoryConfiguration": {
    "Destination": {
      "S3BucketDestination": {
        "Bucket": "text",
        "Format": "text",
        "AccountId": "text",
        "Prefix": "text",
        "Encryption": {
          "SSE-S3": {},
          "SSE-KMS": {
            "KeyId": "text"
          }
        }
      }
    },
    "IsEnabled": "boolean",
    "Id": "text",
    "IncludedObjectVersions": "text",
    "Schedule": {
      "Frequency": "text"
    },
    "Filter": {
      "Prefix": "text"
    },
    "OptionalFields": {
      "Field": [
        "text"
      ]
    }
  },
  "ReplicationConfiguration": {
    "Role": "text",
    "Rule": [
      {
        "Status": "text",
        "Destination": {
          "Bucket": "text",
          "Account": "text",
          "StorageClass": "text",
          "AccessControlTranslation": {
            "Owner": "text"
          },
          "EncryptionConfiguration": {
            "ReplicaKmsKeyID": "text"
          },
          "ReplicationTime": {
            "Status": "text",
            "Time": {
              "Minutes": "text"
            }
          },
          "Metrics": {
            "Status": "text",
            "EventThreshold": {
              "Minutes": "text"
            }
          }
        },
        "ID": "text",
        "Priority": "text",
        "Prefix": "text",
        "Filter": {
          "Prefix": "text",
          "Tag": {
            "Key": "text",
            "Value": "text"
          },
          "And": {
            "Prefix": "text",
            "Tag": [
              {
                "Key": "text",
                "Value": "text"
              }
            ]
          }
        },
        "SourceSelectionCriteria": {
          "SseKmsEncryptedObjects": {
            "Status": "text"
          },
          "ReplicaModifications": {
            "Status": "text"
          }
        },
        "ExistingObjectReplication": {
          "Status": "text"
        },
        "DeleteMarkerReplication": {
          "Status": "text"
        }
      }
    ]
  }
} as const
